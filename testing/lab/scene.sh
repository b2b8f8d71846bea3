# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What the scenes with two hosts share, which are kvm1 and kvm2 unless they have other names; they read it in with ".".
# Exit code 0: each step went as it must; 1: one did not; 2: the scene could not be played.
# LAB and PACKAGE as for run.sh. Needs root and 4 GB of memory.
set -u
here=$(cd "$(dirname "$0")" && pwd)
export LAB=${LAB:-$here/target}
L=$here/lab.sh

fail() { echo "$*" >&2; exit 2; }
on() { "$L" sh "$1" "$2" "${3:-${patience:-600}}"; }
must() { local said; said=$(on "$@" 2>&1) || { echo "$1: $2"; tail -n 20 <<< "$said"; return 1; }; }
says() { must "$1" "{ $2; } > /tmp/said 2>&1; cat /tmp/said; grep -q -- '$3' /tmp/said"; } # HOST COMMAND WORDS
both() { must kvm1 "$1" & must kvm2 "$1" && wait $!; }
step() { # TEXT COMMAND...
  local from=$SECONDS said h
  said=$("${@:2}") && { printf '%5d s  %s%s\n' $((SECONDS - from)) "$1" "$said"; return; }
  printf '%5d s  FAILED: %s\n%s\nThe journals are in %s.\n' $((SECONDS - from)) "$1" "$said" "$LAB"
  for h in ${names:-kvm1 kvm2}; do "$L" sh "$h" 'journalctl -m --no-pager; lvmlockctl --dump' 20 > "$LAB/$h.log"; done
  exit 1
}
up() { # [SIZE] of the disk that both have
  [ "$(id -u)" = 0 ] || fail "the lab needs root"
  "$here/build.sh" ${PACKAGE:+"$PACKAGE"} >&2 || fail "the lab cannot be built"
  trap '"$L" down' EXIT
  "$L" down; "$L" up; "$L" in truncate -s "${1:-256M}" "$LAB/run/shared.img"
}
boot() { "$L" start "$1" "1${1#kvm}" 1500M ubd1c=/lab/shared.img; } # both have that disk
not_reset() { [ "$("$L" boots "$1" | wc -l)" = 1 ] || ! echo "$1 was reset"; }
refused() { says "$1" "virsh start $2" "in use by guest $2.*$3"; } # HOST GUEST HOLDER
page() { says "$1" "exec 3<> /dev/tcp/127.0.0.1/9640; printf 'GET $2 HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3; cat <&3" "$3"; } # HOST PATH WORDS
define() { # HOST GUEST NUMBER DISK [DRIVER-ATTRIBUTES]: the guest halts at once. libvirt cannot give QEMU a file where root is squashed
  local source="type='file'><source file"
  [[ $4 != /dev/* ]] || source="type='block'><source dev"
  must "$1" "[ -e $4 ] || (umask 0; truncate -s 8M $4); printf '\\372\\364' | dd of=$4 conv=notrunc; printf '\\125\\252' | dd of=$4 bs=1 seek=510 conv=notrunc,fsync
    virsh define /dev/stdin <<X
<domain type='qemu'><name>$2</name><uuid>00000000-0000-4000-8000-00000000000$3</uuid><memory unit='MiB'>32</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><devices><controller type='usb' model='none'/><memballoon model='none'/>
<disk $source='$4'/><driver type='raw' cache='${cache:-none}' ${5-}/><target dev='vda'/></disk></devices></domain>
X"
}

# The fast setting of docs/guide/sizing.md, unless the scene has another.
io=${io:-5} fire=${fire:-30}
dead=$((8 * io + fire)) # so long after its last renewal a host counts as dead; it renews every 2 * io seconds
hosts() { # VOLUME...: both have libvirt, the watchdog device, and these in the volume group vg
  both "modprobe dm_mod; echo dm_mod > /etc/modules-load.d/dm.conf
    echo 'devices { use_devicesfile = 0 } activation { monitoring = 0 }' > /etc/lvm/lvmlocal.conf
    printf '%s\n' 'security_driver = \"none\"' 'namespaces = [ ]' 'cgroup_controllers = [ ]' >> /etc/libvirt/qemu.conf
    printf '%s\n' 'io_timeout = $io' 'watchdog_fire_timeout = $fire' 'grace_period = 5' 'watchdog = \"device\"' \
      'metrics_listen = \"127.0.0.1:9640\"' >> /etc/leasehold/leasehold.conf
    systemctl mask -q wdmd; systemctl unmask -q leasehold-sanlock.socket libvirtd; systemctl enable -q --now libvirtd" &&
    must kvm1 "vgcreate vg /dev/ubdb && for v in $*; do lvcreate -L 32M -n \$v vg || exit; done" && must kvm2 'vgchange -ay vg'
}
takes() { # HOST GUEST SINCE: not before the other host is surely gone
  must "$1" "until virsh start $2; do sleep 1; done" && echo ": after $((SECONDS - $3)) s (allowed from $((dead - 2 * io)) s)" &&
    [ $((SECONDS - $3)) -ge $((dead - 2 * io)) ]
}
