# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# QEMU reaches the disks by itself at qemu-nbd, which does nothing against late writes. This is the play that CI runs, so its hosts
# are a plain Debian. They have no watchdog, and their lease device is a loop device, to which no cable leads.

suite=trixie watchdog=none
store=/dev/leases
setup_options='--accept watchdog'
scenes='refused-start migration hotplug cut-cable power-cut'
patience=300 takeover_limit=300 # CI's machine is busy with other tests
io_timeout=4

port_of() { case $1 in web) echo 10809 ;; bystander) echo 10810 ;; *) echo 10811 ;; esac; }

storage_start() { :; }
storage_attach() { :; }

# The kernel removes the loop device when this script has ended, and the hosts have closed it.
storage_prepare() {
  local loop host
  truncate -s 128M "$share/leases.img"
  loop=$(losetup --find --show "$share/leases.img") || broken 'there is no free loop device'
  exec 7<"$loop"
  losetup --detach "$loop"
  for host in kvm1 kvm2; do on $host "mknod $store b $(stat -c '0x%t 0x%T' "$loop")"; done
}

disk_create() {
  on stor "cp /mnt/share/empty.raw /srv/$1.raw; qemu-nbd --fork --persistent --shared 0 --format raw --port $(port_of "$1") /srv/$1.raw"
}
disk_xml() {
  echo "<disk type='network'><driver type='raw' cache='none'/><source protocol='nbd'><host name='10.7.0.9' port='$(port_of "$1")'/></source>
<target dev='${2:-vda}' bus='virtio'/></disk>"
}
disk_copy() { on stor "cp /srv/$1.raw /mnt/share/found.raw"; }

# A disk that is plugged into a running guest gets its lease, although libvirt says nothing of it.
scene_hotplug() {
  local disk=nbd://10.7.0.9:10811/ output
  disk_create extra
  on $holder "virsh attach-device web --live /dev/stdin <<<\"$(disk_xml extra vdb)\""
  succeeds_within "$patience" try_on $holder "leasehold why --in-use --no-wait $disk | grep 'by guest web'" || fail "web has got no lease for $disk"
  define_guest $other extra 3
  output=$(try_on $other 'virsh start extra') && fail "two guests write to $disk"
  output=$(with_cause "$output" extra)
  grep -q "disk $disk is in use by guest web" <<<"$output" || fail "no lease has refused the start of extra: $output"
  note "$other: $(tail -n 1 <<<"$output")"
}

# The host keeps its leases, so nothing fails over. The administrator ends the guest, and starts it on the other host.
scene_cut_cable() {
  pull_cable $holder st
  leave_write_pending $holder
  succeeds_within "$patience" has_unsent_write $holder || broken "the write of web is not pending on $holder"
  note "$holder has lost its storage cable, and web has a write pending there"
  on $holder 'virsh destroy web'
  define_guest $other web 1
  succeeds_within "$patience" try_on $other 'virsh start web' || fail "web does not start on $other: $(try_on $other 'leasehold why web')"
  swap_roles
  write_next_block $holder
  note "web runs on $holder. The kernel of $other has yet to send $(unsent_bytes $other) bytes to the storage"
  plug_cable $other st
  succeeds_within 240 has_sent_everything $other || broken "$other does not send what it has queued"
}
has_unsent_write() { [ "$(unsent_bytes "$1")" -ge $block_size ]; }

# Without a watchdog, the failover waits until somebody confirms that the host is off.
has_taken_over() { runs $other web || { try_on $other "leasehold fenced --yes $holder"; false; }; }
boot_again() { :; }
