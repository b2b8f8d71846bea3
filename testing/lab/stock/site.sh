# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What an administrator does with the three machines. A site has three stages: installed (machines.sh), plain and protected.

declare -A home=([web1]=kvm1 [vault]=kvm1 [db2]=kvm2)
store=/mnt/share/leases

# Boots a copy of a snapshot, and starts the guest that has no autostart.
boot_site() { # STAGE
  local machine
  make_network
  copy_machines "$(snapshot_of "$1")"
  say 'the machines boot'
  power_on nas
  [ "$1" = installed ] || await_ssh nas
  for machine in kvm1 kvm2; do power_on $machine; done
  for machine in "${machines[@]}"; do await_ssh $machine; done
  say 'the machines have booted'
  [ "$1" != installed ] || return 0
  within 900 'the autostart of web1' exceeds web1 boots 0
  on kvm1 virsh start vault
  all_write
  [ "$1" = plain ] || await_protection
}

# Shuts the site down, and sets the guests' counters to 0. The disks in the working directory are then a snapshot.
shut_site_down() {
  say 'the site shuts down'
  on_both 'for guest in $(virsh list --name); do virsh destroy $guest; done'
  shut_down kvm1 kvm2
  on nas 'for image in /srv/share/images/*.qcow2; do dd if=/dev/zero of=$image seek=641 count=1 conv=notrunc status=none; done'
  shut_down nas
}

# The share is mounted, and guests run under plain libvirt: web1 and vault on kvm1, and db2 on kvm2.
# Their disks have the defaults of virt-install, except that web1 uses direct I/O. vault has a TPM and no autostart.
stage_plain() {
  export_share
  on_both "mkdir /mnt/share && echo '$(fstab_line)' >>/etc/fstab && systemctl daemon-reload && mount /mnt/share"
  make_boot_sector
  create_guest kvm2 db2 guest.raw --autostart &
  disk_options=,cache=none create_guest kvm1 web1 guest.raw --autostart
  create_guest kvm1 vault guest.raw --tpm default
  wait $!
  all_write
}

# The two commands of the README have run on each host.
stage_protected() { # [FOLDER-OF-PACKAGES]
  say 'Leasehold is installed'
  install_packages kvm1 "$@" &
  install_packages kvm2 "$@"
  wait $!
  record_notifications kvm1
  record_notifications kvm2
  say 'Leasehold is set up'
  on kvm1 leasehold setup --yes $store
  on kvm2 leasehold setup --yes $store --join kvm1
  await_protection
}

# Each notification is flushed to the host's own disk, so that it survives a power cut. alarms.sh judges them.
record_notifications() { # HOST
  on "$1" 'umask 77 && cat >>/etc/leasehold/leasehold.conf.private' <<'END'
notify_command = 'echo "$(date -Iseconds)|$LEASEHOLD_LEVEL|$LEASEHOLD_EVENT|$LEASEHOLD_ABOUT|$LEASEHOLD_TEXT" >>/var/log/notifications && sync /var/log/notifications'
END
}

# Only the lab may then log in as root, through its own card.
refuse_root_between_hosts() {
  on_both "printf '%s\n' 'Match Address *,!10.0.0.0/16' 'PermitRootLogin no' >/etc/ssh/sshd_config.d/root.conf && systemctl reload ssh"
}

# The line is taken from the README, so that the lab tests what users copy.
fstab_line() {
  local line
  line=$(grep -o 'nas:/srv/share .* 0 0$' "$here/../../README.md")
  [ "$site" != nfs3 ] || line=${line/ 0 0/,vers=3,nolock 0 0}
  echo "$line"
}

export_share() {
  local squash=no_root_squash
  on nas mkdir -p /srv/share/images
  if [ "$site" = squash ]; then
    squash=root_squash
    on nas 'install -d -o nobody -g nogroup /srv/share/leases && chown libvirt-qemu: /srv/share/images'
  fi
  on nas 'install /dev/stdin /usr/local/bin/watch-disks' <"$here/stock/watch-disks"
  on nas "echo '/srv/share 10.2.0.0/24(rw,sync,$squash,no_subtree_check)' >/etc/exports &&
    printf '%s\n' '[Unit]' Before=nfs-server.service '[Service]' ExecStart=watch-disks StandardOutput=file:/dev/ttyS1 \
      '[Install]' WantedBy=nfs-server.service >/etc/systemd/system/watch-disks.service &&
    systemctl enable --now watch-disks nfs-server"
}

# Mounts /mnt/second, which has another file system, server address and cable ("lan") than the share. It lasts until the NAS reboots.
# It has NFS 3, because a client of NFS 4 would recognise the server, and use its connection to the share.
mount_second_storage() {
  local line
  line=$(site=nfs3 fstab_line | sed 's/^nas:/10.1.0.9:/; s,/share,/second,g')
  on nas "mkdir /srv/second && mount -t tmpfs -o mode=755,size=20G second /srv/second && mkdir /srv/second/leases &&
    exportfs -o rw,sync,no_root_squash,no_subtree_check,fsid=2 10.1.0.0/24:/srv/second"
  on_both "mkdir /mnt/second && echo '$line' >>/etc/fstab && systemctl daemon-reload && mount /mnt/second && sync -f /etc"
}

make_boot_sector() {
  as --32 "$here/stock/guest.s" -o guest.o
  ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary guest.o -o guest.raw
}

# The file system leaves its second sector to the guest's counters.
make_uefi_disk() {
  gcc -c -O0 -ffreestanding -fno-stack-protector -fno-asynchronous-unwind-tables -fno-ident -fcf-protection=none -mno-red-zone \
    "$here/stock/uefi-guest.c"
  ld -m i386pep --subsystem 10 -s -e start uefi-guest.o -o BOOTX64.EFI
  mformat -C -T 8192 -h 2 -s 32 -R 8 -i uefi.raw
  mmd -i uefi.raw EFI EFI/BOOT
  mcopy -i uefi.raw BOOTX64.EFI ::EFI/BOOT
}

# SPICE and a clock that catches up wake an idle QEMU more than a hundred times a second, and each device slows its start.
lean_guest='--machine pc --vcpus 1 --graphics none --controller usb,model=none --clock rtc_tickpolicy=delay'

create_guest() { # HOST GUEST RAW-IMAGE OPTION-OF-VIRT-INSTALL...
  local rights='-m 600'
  # Where root is squashed, libvirt cannot give an image to QEMU's user, and virt-install reads the image as nobody.
  [ "$site" != squash ] || rights='-m 644 -o libvirt-qemu -g libvirt-qemu'
  qemu-img convert -f raw -O qcow2 "$3" "$2.image"
  qemu-img resize -q "$2.image" 1G
  on nas "install $rights /dev/stdin /srv/share/images/$2.qcow2" <"$2.image"
  on "$1" virt-install --name "$2" --memory 128 --import --osinfo debian12 --noautoconsole "$lean_guest" \
    --disk "/mnt/share/images/$2.qcow2${disk_options-}" "${@:4}"
}

# apt would skip a build that has the version number of the installed one, unless it is told to reinstall.
# The machines cannot download the distribution's Java, which the package recommends.
install_packages() { # HOST [FOLDER]
  (cd "${2:-$run/packages}" && tar -c ./*.deb) | on "$1" 'rm -rf packages && mkdir packages && tar -x -C packages'
  on "$1" 'apt-get install -y --reinstall --no-install-recommends /root/packages/*.deb'
}
