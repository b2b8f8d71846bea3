# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The three machines of the stock lab: nas, kvm1 with a watchdog, and kvm2 without one.
# Each has a cable "lan" (10.1.0.0/24, the names kvm1 and kvm2), a cable "san" (10.2.0.0/24, the name nas), and a third card that
# only the lab's ssh uses. Both hosts see one more disk, /dev/vdb. The machines' files lie in the working directory.
# A machine runs as user-mode Linux or in QEMU, as MACHINES says. The disk of the former also boots in the latter.

machines=(nas kvm1 kvm2)
cards=(ssh lan san)
declare -A number=([kvm1]=1 [kvm2]=2 [nas]=9)
declare -A memory=([kvm1]=2560M [kvm2]=2560M [nas]=512M)
declare -A kind=([kvm1]=$MACHINES [kvm2]=$MACHINES [nas]=$MACHINES)
# A write that has left a machine survives its power cut, so it needs no barrier.
kernel_options='rootfstype=ext4 rootflags=barrier=0 rw systemd.ssh_auto=no'

debian_tree() { echo "$("$here/debian.sh" tree trixie-stock)/root"; }
mac_address() { echo "52:54:00:0$2:00:0${number[$1]}"; } # MACHINE INDEX-OF-CARD

# --- Namespaces

script=$here/${0##*/} # stock.sh or selinux.sh, whose option --call runs one of their functions

# Runs a function in this directory and in namespaces of its own, so that its machines and its network end with it.
isolated() { # DIRECTORY FUNCTION ARGUMENT...
  env -C "$1" setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc "$script" --call "${@:2}" </dev/null &
  echo $! >"$1/pid"
  wait $!
}

new_directory() { rm -rf --one-file-system "$1" && mkdir -p "$1"; }

# Replaces this process by a function that runs in the namespaces of "isolated".
enter() { exec nsenter --target "$(pgrep -P "$(cat "$1/pid")")" --net --mount --pid --wd "$script" --call "${@:2}"; } # DIRECTORY FUNCTION ARGUMENT...

# --- Disks

# Writes the disk of each machine, as Debian's installer leaves it. Root can log in from the lab, and from host to host.
install_machines() {
  local machine
  ssh-keygen -q -t ed25519 -N '' -C lab -f key
  mkfs.ext4 -q -E lazy_itable_init=0 -d "$(debian_tree)" debian.raw 4G
  in_disk debian.raw configure_debian
  for machine in "${machines[@]}"; do
    cp --sparse=always debian.raw "$machine.raw"
    in_disk "$machine.raw" configure_machine "$machine"
  done
  rm debian.raw
}

in_disk() { # IMAGE COMMAND...: runs the command in the root directory of the image
  mkdir -p mnt
  mount -o loop "$1" mnt
  mount -t proc proc mnt/proc
  (cd mnt; "${@:2}")
  sync -f mnt
  fstrim mnt
  umount -R mnt
}

configure_debian() {
  take_out_kernel
  [ "$MACHINES" != uml ] || "$here/uml/adapt-root" "$PWD"
  install -D -m 600 ../key root/.ssh/id_ed25519
  cp ../key.pub root/.ssh/authorized_keys
  echo "kvm1,kvm2 $(cat etc/ssh/ssh_host_ed25519_key.pub)" >root/.ssh/known_hosts
  rm etc/dpkg/dpkg.cfg.d/lab
  : >etc/resolv.conf
  printf '%s\n' '127.0.0.1 localhost' '10.1.0.1 kvm1' '10.1.0.2 kvm2' '10.2.0.9 nas' >etc/hosts
  echo '/dev/root / ext4 errors=remount-ro,noatime 0 0' >etc/fstab
  echo 'L /dev/vdb - - - - ubdb' >etc/tmpfiles.d/lab.conf
  echo 'host_uuid_source = "machine-id"' >>etc/libvirt/libvirtd.conf
  mkdir -p etc/libvirt/qemu/networks/autostart
  ln -sf ../default.xml etc/libvirt/qemu/networks/autostart
  # No scene depends on the following, which would slow each copy of a disk, each boot, or each login.
  grep -ls 'flags=(unconfined)' etc/apparmor.d/* | xargs rm # a hundred empty profiles of desktop programs
  rm -rf usr/bin/qemu-system-i386 usr/share/{doc,locale}/* etc/network/if-*.d/* etc/update-motd.d/*
  sed -i /pam_systemd/d etc/pam.d/common-session
}

# Puts Debian's kernel beside the disks, for QEMU, with an initrd that only loads the drivers.
take_out_kernel() {
  printf '%s\n' MODULES=list COMPRESS=lz4 FSTYPE=ext4 >etc/initramfs-tools/conf.d/lab
  printf '%s\n' virtio_pci virtio_blk virtio_net virtio_rng i6300esb ext4 crc32c_generic >>etc/initramfs-tools/modules
  rm -f usr/share/initramfs-tools/{hooks/{dmsetup,iscsi,lvm2,thin-provisioning-tools,udev},scripts/*/*}
  chroot . mkinitramfs -o /boot/initrd "$(ls usr/lib/modules)"
  mv boot/vmlinuz-* ../kernel
  mv boot/initrd ../initrd
}

configure_machine() { # MACHINE
  local n=${number[$1]} i
  local addresses=("10.0.$n.2" "10.1.0.$n" "10.2.0.$n")
  echo "$1" >etc/hostname
  tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
  ln -sf /etc/machine-id var/lib/dbus/machine-id
  printf 'auto lo\niface lo inet loopback\n' >etc/network/interfaces
  for i in "${!cards[@]}"; do # The two kinds of machine have different names for their cards.
    printf '%s\n' "auto mac/$(mac_address "$1" $i)/=${cards[i]}" "iface ${cards[i]} inet static" "  address ${addresses[i]}/24"
  done >>etc/network/interfaces
  [ "$1" != nas ] || rm -f etc/systemd/system/*.wants/{*virt*,apparmor*}
}

copy_machines() { cp --sparse=always "$1"/{{nas,kvm1,kvm2}.raw,key,kernel,initrd} .; } # SNAPSHOT

# --- Power

# The option lsm undoes a difference to Debian's ordinary kernel, and so does rt_group_sched below.
run_uml() { # MACHINE
  local own=(ubd1c=shared.raw)
  case $1 in
    nas) own=('ssl1=null,fd:3') ;;
    kvm1) own+=(modules_load=softdog) ;;
  esac
  keep_uml_running "$1" lsm=yama,apparmor "${own[@]}"
}

keep_uml_running() { # MACHINE OPTION-OF-THE-KERNEL...: boots it again after each reboot or reset
  local own=("${@:2}") i
  for i in "${!cards[@]}"; do own+=("vec$i:transport=tap,ifname=$1-${cards[i]},gro=1,mac=$(mac_address "$1" $i)"); done
  until "$here/uml/boot" "$("$here/uml/fetch-kernel")" "$(debian_tree)" "${number[$1]}" "mem=${memory[$1]}" "ubd0=$1.raw" \
    root=/dev/ubda $kernel_options rt_group_sched=0 "${own[@]}" 3>>disks; do
    say "$1 went down"
    hang_up "$1"
    sleep 1
  done
}

# The processor hides the hypervisor, so the hosts look like physical machines.
run_qemu() { # MACHINE
  local own=(-drive 'file=shared.raw,format=raw,if=virtio,cache=unsafe,file.locking=off') options=$kernel_options i
  case $1 in
    nas) own=(-chardev 'file,id=disks,path=disks,append=on' -serial chardev:disks) ;;
    kvm1) own+=(-device i6300esb) ;;
  esac
  if has_kvm; then
    own+=(-accel kvm -cpu 'host,-hypervisor')
  else
    own+=(-accel 'tcg,tb-size=1500' -cpu 'Opteron_G3,-svm,+ssse3,+sse4.1,+sse4.2,-misalignsse,-hypervisor')
    # norandmaps halves the processor time, because QEMU can then reuse the code that it has translated for earlier processes.
    # The kernel avoids cmpxchg16b, at which it has had a double fault in QEMU 7.2.
    options+=' norandmaps clearcpuid=cx16 mitigations=off tsc=reliable no_timer_check cryptomgr.notests init_on_alloc=0'
  fi
  for i in "${!cards[@]}"; do
    own+=(-netdev "tap,id=card$i,ifname=$1-${cards[i]},script=no,downscript=no" -device "virtio-net-pci,netdev=card$i,romfile=,mac=$(mac_address "$1" $i)")
  done
  qemu-system-x86_64 -machine pc -m "${memory[$1]}" -nodefaults -display none -device virtio-rng-pci -serial stdio \
    -smbios type=0,vendor=Lab -smbios type=1,manufacturer=Lab,product=Server -kernel kernel -initrd initrd \
    -append "root=/dev/vda console=ttyS0 $options" -drive "file=$1.raw,format=raw,if=virtio,cache=unsafe" "${own[@]}"
}

power_on() { # MACHINE
  truncate -s 2G shared.raw
  (unshare --pid --fork --kill-child "$script" --call "run_${kind[$1]}" "$1" </dev/null >>"$1.console" 2>&1 & echo $! >"$1.pid")
}

is_off() { [ ! -e "/proc/$(cat "$1.pid")/exe" ]; } # MACHINE

cut_power() { # MACHINE
  say "$1 loses its power"
  pkill -KILL -P "$(cat "$1.pid")"
  within 30 "the end of $1" is_off "$1"
  hang_up "$1"
}

shut_down() { # MACHINE...
  local machine
  for machine; do on "$machine" systemctl --no-block poweroff || true; done
  for machine; do within 300 "the shutdown of $machine" is_off "$machine"; done
}

kernel_starts() { grep -ac 'Linux version' "$1.console" || true; } # MACHINE

# --- The network

make_network() {
  local net machine
  ip link set lo up
  for net in lan san; do ip link add $net up type bridge; done
  for machine in "${machines[@]}"; do
    for net in "${cards[@]}"; do ip tuntap add "$machine-$net" mode tap; ip link set "$machine-$net" up; done
    for net in lan san; do ip link set "$machine-$net" master $net; done
    ip address add "10.0.${number[$machine]}.1/24" dev "$machine-ssh"
  done
}

# The card keeps its carrier, as if the fault were behind the next switch.
cable() { # MACHINE lan|san on|off
  say "the cable $2 of $1 is $3"
  if [ "$3" = on ]; then ip link set "$1-$2" master "$2"; else ip link set "$1-$2" nomaster; fi
}

switch() { # on|off: the one switch that all cables lead to
  local machine
  for machine in "${machines[@]}"; do cable "$machine" lan "$1"; cable "$machine" san "$1"; done
}

on() { # MACHINE COMMAND...: runs the command there, as root
  timeout --foreground "${time_limit:-900}" ssh -F none -i key -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -o LogLevel=ERROR \
    -o BatchMode=yes -o ControlMaster=auto -o "ControlPath=$1.ssh" -o ControlPersist=yes -o ConnectTimeout=30 -o ServerAliveInterval=15 \
    -o KexAlgorithms=curve25519-sha256 "root@10.0.${number[$1]}.2" "${@:2}"
}

on_both() { # COMMAND: runs it on both hosts at once
  local status=0
  on kvm1 "$1" &
  on kvm2 "$1" || status=$?
  wait $! && return $status
}

await_ssh() { poll=2 within 600 "a login on $1" on "$1" true 2>/dev/null; } # MACHINE
hang_up() { ssh -F none -o "ControlPath=$1.ssh" -O exit "$1" 2>/dev/null || true; } # MACHINE
