# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# KVM hosts with a kernel of their own, for storage that needs drivers: iSCSI, the device mapper, DRBD and RBD.
#
# Each host is a process of user-mode Linux on stor, as in the stock lab (../uml), with softdog as its watchdog. Its root is an
# overlay of stor's own, so no disk image has to be built, and the packages are installed once, at full speed.
# A third cable, which is never pulled, brings the commands of the lab to the host: kvmN is 10.9.N.2.

install_host() {
  local kernel
  kernel=$("$here/uml/fetch-kernel") || broken 'user-mode Linux cannot be fetched'
  (
    flock 9 # both hosts are created at the same time
    [ ! -e "$share/kernel" ] || exit 0
    install -D "$kernel/bin/linux.uml" "$here/uml/boot" -t "$share/kernel/bin"
    # libvirt probes QEMU here, where that is fast, and the hosts inherit its cache.
    on stor 'dpkg -i /mnt/share/*.deb; mkdir -p /dev/net; mknod /dev/net/tun c 10 200
      systemctl start libvirtd; virsh capabilities >/dev/null; systemctl -q stop libvirtd{,.socket,-ro.socket,-admin.socket}'
  ) 9>"$LAB/kernel.lock" || exit 2
  on stor "/mnt/share/lab/uml-create ${1#kvm} $fire_timeout $io_timeout"
  "$here/uml/adapt-root" "/proc/$(container_init stor)/root/srv/$1" || broken "the root file system of $1 cannot be prepared"
  power_on "$1"
}

power_on() {
  local number=${1#kvm}
  plug_cable "$1" st
  plug_cable "$1" lan
  # The play restarts the daemon once the storage is attached. On a busy machine, a restart can outlast the short timeouts
  # of the lab, and the watchdog would reset the host. So the daemon does not start at the boot.
  on stor "rm -f /srv/$1/etc/systemd/system/multi-user.target.wants/leasehold.service"
  on stor "systemd-run -q --collect -u $1 -p TasksMax=infinity -p KillSignal=9 -p StandardOutput=truncate:/mnt/share/$1.console \
    /mnt/share/kernel/bin/boot /mnt/share/kernel / $number mem=1200M loglevel=5 \
    root=/dev/root rootfstype=hostfs rootflags=/srv/$1 rw ubd0=/mnt/share/$1.disk systemd.default_timeout_start_sec=300 \
    vec0:transport=tap,ifname=st$number,gro=1,mac=52:54:00:00:07:0$number vec1:transport=tap,ifname=$1,gro=1,mac=52:54:00:00:08:0$number \
    vec2:transport=tap,ifname=lab$number,gro=1,mac=52:54:00:00:09:0$number"
  succeeds_within 300 quietly_on "$1" 'systemctl is-active multi-user.target' || broken "$1 does not boot: $(tail "$share/$1.console")"
}

# The other end is uml-shell.
quietly_on() {
  local answer
  [ "$1" != stor ] || { in_container "$@"; return; }
  is_up stor && ! was_reset "$1" || return 255
  # shellcheck disable=SC2016 # the inner shell expands them
  answer=$(timeout "$patience" nsenter --net --target "$(container_init stor)" \
    bash -c 'exec 3<>"/dev/tcp/$0/7000" && printf "%s\0" "$1" >&3 && cat <&3' "10.9.${1#kvm}.2" "$2") && [ -n "$answer" ] || return 255
  tail -n +2 <<<"$answer"
  return "${answer%%$'\n'*}"
}

was_reset() { grep -qs 'Software Watchdog Timer expired' "$share/$1.console"; }
cut_power() { note "$1 loses its power"; try_on stor "systemctl -q stop $1" >/dev/null; }

# --- Leasehold

set_up_leasehold() {
  set_up_host kvm1 "$setup_options"
  on kvm1 'leasehold key export >/mnt/share/key'
  set_up_host kvm2 '--key-file /mnt/share/key'
}
set_up_host() { on "$1" "leasehold setup --yes $2 $store"; } # HOST OPTIONS

# --- Logical volumes

# create_volumes DEVICE: makes the volume group "vg" with the lease device. No host activates its volumes by itself.
create_volumes() {
  on kvm1 "vgcreate --setautoactivation n vg $1; lvcreate -L 64M -n leases vg"
  on kvm2 'lvchange -ay vg/leases'
}

# The first extent begins at 1 MiB, and the volumes follow each other: the leases, then web.
web_offset_mib=65

disk_create() {
  local host=kvm1
  [ "$1" = web ] || host=kvm2
  on $host "lvcreate -L 16M -n $1 vg; dd if=/mnt/share/empty.raw of=/dev/vg/$1 bs=512 count=1 conv=fsync"
}
disk_xml() { block_disk_xml "/dev/vg/$1"; }

# copy_web_from FILE: copies the volume of web out of the file that has the whole volume group.
copy_web_from() { dd if="$1" of="$share/found.raw" bs=1M skip=$web_offset_mib count=16 status=none; }
