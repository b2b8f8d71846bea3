# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What an administrator does with the three machines, in three stages. The lab keeps a snapshot of each stage.

# The machines have booted, and root can log in from host to host.
stage_booted() {
  local machine keys
  install_machines
  for machine in "${machines[@]}"; do power_on "$machine"; done
  for machine in "${machines[@]}"; do await_ssh "$machine"; done
  keys=$(on_both 'ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519 && cat .ssh/id_ed25519.pub')
  on_both "echo '$keys' >>.ssh/authorized_keys && ssh-keyscan -T 60 -t ed25519 kvm1 kvm2 >.ssh/known_hosts &&
    virsh net-autostart default && virsh net-start default && virsh domcapabilities >/dev/null"
}

# The share is mounted, and guests run under plain libvirt: web1 and vault on kvm1, and db2 on kvm2.
# They have the defaults of virt-install, except that web1 uses direct I/O, and that vault has a TPM and no autostart.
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
stage_protected() {
  install_packages
  on kvm1 leasehold setup --yes /mnt/share/leases
  on kvm2 leasehold setup --yes /mnt/share/leases --join kvm1
  await_protection
}

# The line is taken from the README, so that the lab tests what users copy.
fstab_line() {
  local line
  line=$(grep -o 'nas:/srv/share .* 0 0$' "$here/../../README.md")
  [ "$share" != nfs3 ] || line=${line/ 0 0/,vers=3,nolock 0 0}
  echo "$line"
}

export_share() {
  local squash=no_root_squash
  on nas mkdir -p /srv/share/images
  if [ "$share" = squash ]; then
    squash=root_squash
    on nas 'install -d -o nobody -g nogroup /srv/share/leases && chown libvirt-qemu: /srv/share/images'
  fi
  on nas 'install /dev/stdin /usr/local/bin/watch-disks' <"$here/stock/watch-disks"
  on nas "echo '/srv/share 10.2.0.0/24(rw,sync,$squash,no_subtree_check)' >/etc/exports &&
    printf '%s\n' '[Unit]' Before=nfs-server.service '[Service]' ExecStart=watch-disks StandardOutput=file:/dev/ttyS1 \
      '[Install]' WantedBy=nfs-server.service >/etc/systemd/system/watch-disks.service &&
    systemctl enable --now watch-disks nfs-server"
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

create_guest() { # HOST GUEST RAW-IMAGE OPTION-OF-VIRT-INSTALL...
  local rights='-m 600'
  # Where root is squashed, libvirt cannot give an image to QEMU's user, and virt-install reads the image as nobody.
  [ "$share" != squash ] || rights='-m 644 -o libvirt-qemu -g libvirt-qemu'
  qemu-img convert -f raw -O qcow2 "$3" "$2.image"
  qemu-img resize -q "$2.image" 1G
  on nas "install $rights /dev/stdin /srv/share/images/$2.qcow2" <"$2.image"
  on "$1" virt-install --name "$2" --memory 128 --import --osinfo debian12 --noautoconsole \
    --disk "/mnt/share/images/$2.qcow2${disk_options-}" "${@:4}"
}

copy_packages() { # HOST
  (cd "$PACKAGES" && tar -c ./*.deb) | on "$1" 'mkdir -p packages && tar -x -C packages'
}

install_packages() {
  copy_packages kvm1
  copy_packages kvm2
  on_both 'apt-get install -y /root/packages/*.deb'
}
