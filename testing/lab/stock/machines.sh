# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The three machines of the stock lab, in QEMU without KVM: nas, kvm1 with a hardware watchdog (i6300esb), and kvm2 without one.
# Each has a cable "lan" (10.1.0.0/24, the names kvm1 and kvm2), a cable "san" (10.2.0.0/24, the name nas), and a third card that
# only the lab's ssh uses. Both hosts see one more disk, /dev/vdb. The machines' files lie in the working directory.

machines=(nas kvm1 kvm2)
declare -A number=([kvm1]=1 [kvm2]=2 [nas]=9)
# norandmaps halves the processor time, because QEMU can then reuse the code that it has translated for earlier processes.
for_speed='norandmaps mitigations=off tsc=reliable no_timer_check cryptomgr.notests init_on_alloc=0 systemd.ssh_auto=no'

# Writes the disk of each machine, as Debian's installer leaves it, and the kernel and the ssh key of the lab.
install_machines() {
  local tree machine
  tree=$("$here/debian.sh" tree trixie-stock)/root
  [ -e "$LAB/key" ] || ssh-keygen -q -t ed25519 -N '' -C lab -f "$LAB/key"
  mkfs.ext4 -q -E lazy_itable_init=0 -d "$tree" debian.raw 6G
  in_disk debian.raw configure_debian
  for machine in "${machines[@]}"; do
    cp --sparse=always debian.raw "$machine.raw"
    in_disk "$machine.raw" configure_machine "$machine"
    qemu-img create -q -f qcow2 -b "$PWD/$machine.raw" -F raw "$machine.qcow2"
  done
  rm debian.raw
}

in_disk() { # IMAGE COMMAND...: runs the command in the root directory of the image
  mkdir -p mnt
  mount -o loop "$1" mnt
  (cd mnt; "${@:2}")
  umount -R mnt
}

configure_debian() {
  shorten_boot
  cp boot/vmlinuz-* "$LAB/kernel"
  cp boot/initrd "$LAB/initrd"
  install -D -m 600 "$LAB/key.pub" root/.ssh/authorized_keys
  rm etc/dpkg/dpkg.cfg.d/lab etc/ssh/ssh_host_*
  : >etc/resolv.conf
  printf '%s\n' '127.0.0.1 localhost' '10.1.0.1 kvm1' '10.1.0.2 kvm2' '10.2.0.9 nas' >etc/hosts
  echo '/dev/vda / ext4 errors=remount-ro 0 1' >etc/fstab
}

# Each program takes an emulated processor about a second, so the boot leaves out those that no scene depends on.
shorten_boot() {
  mount -t proc proc proc
  printf '%s\n' MODULES=list COMPRESS=lz4 FSTYPE=ext4 >etc/initramfs-tools/conf.d/lab
  printf '%s\n' virtio_pci virtio_blk ext4 crc32c_generic >>etc/initramfs-tools/modules
  rm -f usr/share/initramfs-tools/{hooks/{dmsetup,iscsi,lvm2,thin-provisioning-tools,udev},scripts/*/*}
  chroot . mkinitramfs -o /boot/initrd "$(ls usr/lib/modules)"
  printf 'blacklist %s\n' floppy pcspkr psmouse serio_raw ata_piix ata_generic i2c_piix4 parport_pc evdev joydev >etc/modprobe.d/lab.conf
  chroot . systemctl -q mask modprobe@{drm,efi_pstore} getty.target ldconfig systemd-{binfmt,journal-catalog-update} lvm2-monitor
  grep -ls 'flags=(unconfined)' etc/apparmor.d/* | xargs rm # a hundred empty profiles of desktop programs
}

configure_machine() { # MACHINE
  echo "$1" >etc/hostname
  tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
  ln -sf /etc/machine-id var/lib/dbus/machine-id
  ssh-keygen -q -t ed25519 -N '' -C "$1" -f etc/ssh/ssh_host_ed25519_key
  {
    printf 'auto lo\niface lo inet loopback\n'
    printf 'auto %s\niface %s inet static\n  address %s/24\n' eth0 eth0 10.0.2.15 eth1 eth1 "10.1.0.${number[$1]}" eth2 eth2 "10.2.0.${number[$1]}"
  } >etc/network/interfaces
  [ "$1" != nas ] || rm -f etc/systemd/system/*.wants/{*virt*,apparmor*}
}

make_network() {
  local net machine
  ip link set lo up
  for net in lan san; do
    ip link add $net up type bridge
    for machine in "${machines[@]}"; do
      ip tuntap add "$machine-$net" mode tap
      ip link set "$machine-$net" master $net up
    done
  done
}

# The processor offers AMD's virtualization and hides the hypervisor, so the hosts have KVM and look like physical machines.
# Their kernels avoid cmpxchg16b, at which one of them has had a double fault in QEMU 7.2.
power_on() { # MACHINE [OPTION OF QEMU...]
  local machine=$1 n=${number[$1]} own=(-m 2560 -drive "file=$PWD/shared.raw,format=raw,if=virtio,cache=unsafe,file.locking=off")
  case $machine in
    nas) own=(-m 512 -chardev 'file,id=disks,path=disks,append=on' -serial chardev:disks) ;;
    kvm1) own+=(-device i6300esb) ;;
  esac
  truncate -s 2G shared.raw
  qemu-system-x86_64 -machine pc -accel tcg,tb-size=1500 -cpu Opteron_G3,+svm,+npt,+ssse3,+sse4.1,+sse4.2,-misalignsse,-hypervisor \
    -nodefaults -display none -device virtio-rng-pci -uuid "4c4c4544-0042-3510-8052-b4c04f38433$n" \
    -smbios type=0,vendor=Lab -smbios "type=1,manufacturer=Lab,product=Server,serial=S$n" -kernel "$LAB/kernel" -initrd "$LAB/initrd" \
    -append "root=/dev/vda rootfstype=ext4 ro console=ttyS0 net.ifnames=0 clearcpuid=cx16 $for_speed" \
    -chardev "file,id=console,path=$machine.console,append=on" -serial chardev:console -monitor "unix:$machine.monitor,server,nowait" \
    -drive "file=$PWD/$machine.qcow2,if=virtio,cache=unsafe" "${own[@]}" \
    -netdev "user,id=ssh,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:220$n-:22" -device virtio-net-pci,netdev=ssh,romfile= \
    -netdev "tap,id=lan,ifname=$machine-lan,script=no,downscript=no" -device "virtio-net-pci,netdev=lan,romfile=,mac=52:54:00:01:00:0$n" \
    -netdev "tap,id=san,ifname=$machine-san,script=no,downscript=no" -device "virtio-net-pci,netdev=san,romfile=,mac=52:54:00:02:00:0$n" \
    -D "$PWD/$machine.errors" -pidfile "$machine.pid" -daemonize "${@:2}" </dev/null
}

cut_power() { # MACHINE
  local pid
  pid=$(cat "$1.pid")
  say "$1 loses its power"
  kill -9 "$pid"
  within 30 "the end of the QEMU of $1" test ! -e "/proc/$pid"
}

monitor() { # MACHINE COMMAND: sends a command to the machine's QEMU, and prints the answer
  perl -MIO::Socket::UNIX -e '
    my $socket = IO::Socket::UNIX->new(shift) or die "the machine is off: $!\n";
    $/ = "(qemu) ";
    <$socket>;
    print $socket "@ARGV\n";
    chomp(my $answer = <$socket>);
    print $answer =~ s/^.*\n//r' "$1.monitor" "$2"
}
monitor_says() { monitor "$1" "$2" | grep -q "$3"; } # MACHINE COMMAND WORDS

cable() { # MACHINE lan|san on|off
  say "the cable $2 of $1 is $3"
  monitor "$1" "set_link $2 $3"
}

switch() { # on|off: the one switch that all cables lead to
  local machine
  for machine in "${machines[@]}"; do cable "$machine" lan "$1"; cable "$machine" san "$1"; done
}

on() { # MACHINE COMMAND...: runs the command there, as root
  timeout --foreground 900 ssh -F none -i "$LAB/key" -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -o LogLevel=ERROR \
    -o BatchMode=yes -o ControlMaster=auto -o "ControlPath=$1.ssh" -o ControlPersist=yes -o ConnectTimeout=30 -o ServerAliveInterval=15 \
    -o KexAlgorithms=curve25519-sha256 -p "220${number[$1]}" root@127.0.0.1 "${@:2}"
}

on_both() { # COMMAND: runs it on both hosts at once
  on kvm1 "$1" &
  on kvm2 "$1"
  wait $!
}

await_ssh() { within 600 "a login on $1" on "$1" true 2>/dev/null; }

# Prints how often the machine's kernel has started since the snapshot was loaded.
boots() { grep -ac 'Linux version' "$1.console" || true; }

# Stops the machines, and writes their memory beside their disks. The working directory is then a snapshot.
save_machines() {
  local machine
  for machine in "${machines[@]}"; do monitor "$machine" stop; done
  for machine in "${machines[@]}"; do
    monitor "$machine" 'migrate_set_parameter max-bandwidth 10G'
    monitor "$machine" "migrate \"exec:cat >'$PWD/$machine.memory'\""
    within 120 "the snapshot of $machine" monitor_says "$machine" 'info migrate' completed
  done
}

# Continues the machines of a snapshot, which stays unchanged.
load_machines() { # DIRECTORY
  local machine
  for machine in "${machines[@]}"; do
    qemu-img create -q -f qcow2 -b "$1/$machine.qcow2" -F qcow2 "$machine.qcow2"
    power_on "$machine" -S -incoming "exec:cat '$1/$machine.memory'"
  done
  for machine in "${machines[@]}"; do within 120 "the memory of $machine" monitor_says "$machine" 'info status' 'paused.$'; done
  for machine in "${machines[@]}"; do monitor "$machine" cont; done
  for machine in "${machines[@]}"; do
    { await_ssh "$machine" && on "$machine" "date -s @$(date +%s.%N)" >/dev/null; } &
  done
  wait
}
