#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# A whole machine with SELinux enforcing, in QEMU without KVM: Debian 13 with its kernel, systemd, libvirt and QEMU, and Fedora's policy.
#   machine.sh make POLICY        makes its tree, once, and fresh disks; POLICY is Fedora's package selinux-policy-targeted, unpacked
#   machine.sh boot               boots it; it ends when it reboots
#   machine.sh in COMMAND...      runs a command there, as root
#   machine.sh stop               shuts it down; the disks keep their changes
# All lies in $LAB. It has no network but port $PORT of the loopback interface, for ssh. Its /mnt/share has the label of NFS.
# Needs root, QEMU, ssh, e2fsprogs and what debian.sh needs.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
LAB=${LAB:-$here/../target/selinux}
PORT=${PORT:-2298}
root=$LAB/root

tree() {
  [ -d "$1/etc/selinux/targeted" ] && [ -d "$1/var/lib/selinux/targeted/active/modules" ] ||
    { echo "$1 has no compiled policy in etc/selinux/targeted and var/lib/selinux/targeted: see docs/internals/testing.md" >&2; exit 64; }
  local debian; debian=$("$here/../debian.sh" tree trixie)
  rm -rf --one-file-system "$root" "$LAB"/key*; cp -a "$debian/root" "$root"
  mkdir "$root/tmp/policy"; (cd "$1" && cp -r --parents etc/selinux/targeted var/lib/selinux/targeted "$root/tmp/policy")
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"; chmod 755 "$root/usr/sbin/policy-rc.d"
  mkdir -p "$root"/{etc/initramfs-tools/conf.d,usr/share/initramfs-tools/modules.d,mnt/share}
  echo MODULES=list >"$root/etc/initramfs-tools/conf.d/lab"
  printf '%s\n' virtio_pci virtio_blk ext4 >"$root/usr/share/initramfs-tools/modules.d/lab"
  unshare --mount --propagation private chroot "$root" sh -ec 'export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
    mount -t proc proc /proc; apt-get -qq update
    apt-get -qq -y --no-install-recommends install linux-image-amd64 initramfs-tools udev openssh-server e2fsprogs auditd rpm \
      libvirt-daemon-lock libvirt-daemon-plugin-lockd sanlock libvirt-sanlock policycoreutils semodule-utils python3
    apt-get clean; cp -r /tmp/policy/. /; rm -r /tmp/policy /usr/sbin/policy-rc.d
    printf "SELINUX=enforcing\nSELINUXTYPE=targeted\n" >/etc/selinux/config; semodule --noreload --build
    systemctl enable systemd-networkd
    systemctl mask apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer e2scrub_reap fstrim.timer libvirt-guests sanlock \
      systemd-networkd-wait-online selinux-autorelabel selinux-autorelabel-mark' </dev/null >"$LAB/log" 2>&1 ||
    { tail -n 20 "$LAB/log" >&2; exit 1; }
  ssh-keygen -q -t ed25519 -N '' -f "$LAB/key"; install -D -m 600 "$LAB/key.pub" "$root/root/.ssh/authorized_keys"
  echo kvm1 >"$root/etc/hostname"; echo '127.0.0.1 localhost kvm1 kvm2' >"$root/etc/hosts"
  printf '[Match]\nName=e*\n[Network]\nDHCP=ipv4\n' >"$root/etc/systemd/network/lab.network"
  echo '/dev/vdb /mnt/share ext4 context=system_u:object_r:nfs_t:s0' >"$root/etc/fstab"
  # Labels are extended attributes: they can be written without SELinux, and mkfs copies them.
  chroot "$root" setfiles -q -F /etc/selinux/targeted/contexts/files/file_contexts /
  : >"$LAB/made"
}

run() {
  ssh -i "$LAB/key" -p "$PORT" -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -o LogLevel=ERROR -o ConnectTimeout=20 \
    -o ControlMaster=auto -o "ControlPath=$LAB/ssh" -o ControlPersist=600 root@127.0.0.1 "$@"
}

runs() { [ -e "$LAB/pid" ]; } # QEMU removes it

boot() {
  qemu-system-x86_64 -machine q35 -accel tcg -cpu max -smp 2 -m 2G -display none -serial "file:$LAB/console" -no-reboot \
    -daemonize -pidfile "$LAB/pid" -kernel "$root"/boot/vmlinuz-* -initrd "$root"/boot/initrd.img-* \
    -append 'root=/dev/vda rw console=ttyS0 mitigations=off audit=1 audit_backlog_limit=8192 security=selinux systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900' \
    -drive "file=$LAB/disk.img,format=raw,if=virtio,cache=unsafe" -drive "file=$LAB/share.img,format=raw,if=virtio,cache=unsafe" \
    -device i6300esb -netdev "user,id=n,restrict=on,hostfwd=tcp:127.0.0.1:$PORT-:22" -device virtio-net-pci,netdev=n
  while [ $SECONDS -lt 900 ] && runs; do
    case $(run systemctl is-system-running --wait 2>/dev/null </dev/null) in running | degraded) return 0 ;; esac
    sleep 3
  done
  echo "the machine does not boot: $LAB/console" >&2; exit 1
}

stop() {
  runs || return 0
  run 'sync; systemctl poweroff' 2>/dev/null </dev/null || true
  for _ in $(seq 120); do runs || return 0; sleep 1; done
  kill "$(cat "$LAB/pid")"; rm -f "$LAB/pid"
}

command=${1-}; shift || true
case $command in
make)
  mkdir -p "$LAB"; stop; [ -e "$LAB/made" ] || tree "${1-}"
  rm -f "$LAB"/*.img; mkfs.ext4 -q -d "$root" "$LAB/disk.img" 4G; mkfs.ext4 -q "$LAB/share.img" 256M ;;
boot) boot ;;
in) run "$@" ;;
stop) stop ;;
*) sed -nE '3,9s/^# ?//p' "$0"; exit 64 ;;
esac
