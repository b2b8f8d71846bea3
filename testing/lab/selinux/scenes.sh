#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# In the machine:  scenes.sh SCENE  plays one, and ends at the first step that does not go as it must. ../selinux.sh has their order.
set -u
export LC_ALL=C.UTF-8
leases=/mnt/share/leases
second='qemu+unix:///system?socket=/srv/kvm2/run/libvirt/libvirt-sock'

fail() { printf 'FAILED: %s\n%s\n' "$1" "$said"; denials; exit 1; }
try() { said=$(eval "$1" 2>&1); }
has() { local words; for words in "${@:2}"; do [[ $said = *"$words"* ]] || fail "$1 does not say: $words"; done; echo "  ok  $1"; }
# COMMAND WORDS...: it works, it fails, or it works within five minutes; and says all the words.
ok() { try "$1" || fail "$1"; has "$@"; }
refused() { ! try "$1" || fail "$1 is not refused"; has "$1 (refused)" "${@:2}"; }
soon() { local end=$((SECONDS + 300)); until try "$1"; do [ $SECONDS -lt $end ] || fail "$1"; sleep 3; done; has "$@"; }

# Also those of permissive domains. Debian's systemd and libvirt have others under this policy, with Leasehold and without.
denials() { grep -a 'avc: *denied' /var/log/audit/audit.log | grep -aE 'leasehold|sanlock|virtlockd-sock|give-socket|unconfined_service_t.*unix_stream'; }

define() { # Name, type. Without QEMU's own lock of the image, which would refuse before the lease does.
  truncate -s 1M "/mnt/share/$1.img"
  ok "virsh define /dev/stdin # $1" <<XML
<domain type='${2-$1}' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'><name>$1</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
  <on_lockfailure>poweroff</on_lockfailure>
  <devices>
    <disk type='file'><driver name='qemu' type='raw' cache='none'/><source file='/mnt/share/$1.img'/><target dev='vda' bus='virtio'/></disk>
    <controller type='scsi' model='virtio-scsi'/><controller type='usb' model='none'/><memballoon model='none'/>
  </devices>
  <qemu:commandline><qemu:arg value='-global'/><qemu:arg value='virtio-blk-device.share-rw=on'/></qemu:commandline>
</domain>
XML
}

held() { soon "leasehold why --in-use /mnt/share/$1.img" kvm1; } # its exit code is 0 if somebody has the lease
start() { # It has the label of its type, and its lease.
  local type=svirt_t; [ "$1" = kvm ] || type=svirt_tcg_t
  ok "virsh start $1 && ps -o label= \$(cat /run/libvirt/qemu/$1.pid)" ":$type:"; held "$1"
}
end() { ok "virsh destroy $1"; soon "leasehold why --json /mnt/share/$1.img | grep 'state.: .free'"; }

# A second libvirt, to which guests can migrate. It asks the same daemon.
kvm2() {
  [ ! -e /srv/kvm2/pid ] || { kill "$(cat /srv/kvm2/pid)"; soon "[ ! -e /srv/kvm2/pid ]"; }
  rm -rf /srv/kvm2; mkdir -p /srv/kvm2/{run,var/{lib,log}}/libvirt; touch /srv/kvm2/run/libvirt/virtlockd-sock
  chcon -R --reference /run/libvirt /srv/kvm2; chcon --reference /var/lib/libvirt /srv/kvm2/var/lib/libvirt
  mkdir -p /srv/kvm2/{run,var/lib,var/log}/libvirt/qemu
  for place in run var/lib var/log; do chcon --reference /$place/libvirt/qemu /srv/kvm2/$place/libvirt/qemu; done
  cp /usr/sbin/libvirtd /srv/kvm2/; chcon -t virtd_exec_t /srv/kvm2/libvirtd # whatever label the first one has
  cp -a /etc/libvirt /srv/kvm2/etc; rm -rf /srv/kvm2/etc/qemu
  printf 'host_uuid = "%s"\nauth_unix_rw = "none"\n' "$(cat /proc/sys/kernel/random/uuid)" >>/srv/kvm2/etc/libvirtd.conf
  printf 'stdio_handler = "file"\ncgroup_controllers = []\n' >>/srv/kvm2/etc/qemu.conf
  unshare --mount --uts sh -ec 'hostname kvm2; cd /srv/kvm2
    mount --bind /run/libvirt/virtlockd-sock run/libvirt/virtlockd-sock; mount --bind etc /etc/libvirt
    for place in run var/lib var/log; do mount --rbind $place/libvirt /$place/libvirt; done
    mount -t tmpfs tmpfs /run/dbus; mount -t tmpfs tmpfs /sys/fs/cgroup # the names of machines and their groups would be the same
    runcon system_u:system_r:virtd_t:s0-s0:c0.c1023 ./libvirtd --daemon --pid-file /srv/kvm2/pid' </dev/null || exit 1
  soon "virsh -c '$second' list"
}

# Both guests start, go to the second libvirt, are refused here with these words, and come back.
travel() {
  kvm2
  for guest in kvm qemu; do
    start $guest
    ok "virsh migrate --live --unsafe $guest '$second' tcp://localhost && virsh -c '$second' domstate $guest" running
    refused "virsh start $guest" "$1"
    ok "virsh -c '$second' migrate --live --unsafe $guest qemu:///system tcp://localhost"
  done
}

# libvirt itself asks for a disk that is plugged in.
plug() { truncate -s 1M "/mnt/share/$1.img"; ok "virsh attach-disk qemu /mnt/share/$1.img $2"; held "$1"; }

ok 'getenforce; setsebool virt_use_nfs on' Enforcing
case $1 in
install)
  ok 'rpm --install --nodeps /root/leasehold-runtime.rpm /root/leasehold.rpm && semodule --list-modules' leasehold
  echo 'lock_manager = "lockd"' >>/etc/libvirt/qemu.conf
  ok "systemctl restart libvirtd; leasehold setup --yes --accept shared --no-ha --sanlock-format --no-watchdog $leases; :" 'libvirt asks for leases'
  soon 'leasehold status --json' '"joined"' # a busy machine may answer too late for setup
  define kvm; define qemu
  start qemu; end qemu ;;
lockd)
  soon 'leasehold status --json' '"joined"'
  ok 'ps -o label= $(systemctl show --value -p MainPID leasehold)' :leasehold_t:
  ok 'stat -c %G /run/sanlock/sanlock.sock' sanlock
  ok 'leasehold check --accept shared' 'Nothing unsafe was found'
  travel 'resource busy'; plug first sda ;;
denied) # The daemon's sockets get the label of any other service, as without the module.
  ok 'virsh destroy kvm'
  ok 'chcon -t bin_t /usr/lib/leasehold/daemon && systemctl stop virtlockd.socket leasehold-sanlock.socket && systemctl restart leasehold'
  refused 'virsh start kvm' virtlockd-sock 'Permission denied'
  for command in 'check --accept shared' 'why kvm' status; do
    refused "leasehold $command | tr -s ' \n' ' '; exit \${PIPESTATUS[0]}" 'SELinux keeps guests' unconfined_service_t /usr/lib/leasehold/selinux
  done
  ok 'denials' connectto svirt_t; : >/var/log/audit/audit.log
  ok /usr/lib/leasehold/selinux
  start kvm; held qemu ;;
virtqemud) # Debian has no modular daemons: libvirtd runs in the domain of virtqemud from here on.
  ok 'chcon -t virtqemud_exec_t /usr/sbin/libvirtd && systemctl restart libvirtd && ps -o label= $(systemctl show --value -p MainPID libvirtd)' :virtqemud_t:
  plug second sdb; ok 'virsh "destroy kvm; destroy qemu"'
  define lockd qemu; start lockd ;; # it runs until the loss
sanlock)
  sed -i 's/^lock_manager = .*/lock_manager = "sanlock"/' /etc/libvirt/qemu.conf
  printf 'auto_disk_leases = 1\ndisk_lease_dir = "%s"\nhost_id = 1\n' $leases >/etc/libvirt/qemu-sanlock.conf
  ok 'systemctl restart libvirtd'; travel 'Failed to restrict process'; plug third sdc
  ok 'systemctl restart leasehold'; held kvm ;;
loss) # The leases cannot be renewed: the guests of both drivers are stopped through libvirt.
  ok "chattr +i $leases/__LIBVIRT__DISKS__"
  for guest in lockd kvm qemu; do soon "virsh domstate --reason $guest | grep 'shut off'" destroyed; done
  ok "chattr -i $leases/__LIBVIRT__DISKS__" ;;
remove)
  sed -i 's/^lock_manager = .*/lock_manager = "lockd"/' /etc/libvirt/qemu.conf
  ok 'restorecon /usr/sbin/libvirtd; systemctl stop leasehold; rpm --erase leasehold' 'NEXT GUESTS GET NO LEASES'
  refused 'semodule --list-modules | grep leasehold'
  # A connection starts virtlockd. The guest does not start: this policy keeps virtlockd from its disk.
  ok 'systemctl restart libvirtd; virsh start kvm; systemctl is-active virtlockd' ;;
*) echo "no such scene: $1" >&2; exit 64 ;;
esac
refused denials
