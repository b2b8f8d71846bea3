# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# Dual-primary DRBD 8.4 between the hosts, with LVM on it for the leases and the disks. The cable "st" is the replication link.
# The resource has no fencing, which is DRBD's default. "leasehold setup" must refuse that, and the play then overrides it.

# shellcheck source=testing/lab/storage/uml.sh
. "$here/storage/uml.sh"

store=/dev/vg/leases
scenes='refused-start migration power-cut cut-cable-with-fencing cut-cable' # the last one leaves DRBD split

storage_start() { :; }

# configure_drbd HOST FENCING: the fence-peer handler asks the lab to cut the power, and reports success (7) once it has.
configure_drbd() {
  on "$1" "cat >/etc/drbd.conf <<'X'
global { usage-count no; }
resource r0 {
  device /dev/drbd0; disk /dev/ubda; meta-disk internal;
  net { protocol C; allow-two-primaries yes; }
  disk { fencing $2; c-plan-ahead 0; resync-rate 100M; }
  handlers { fence-peer \"touch /mnt/share/fence-asked.$1; until [ -e /mnt/share/fence-done.$1 ]; do sleep 1; done; exit 7\"; }
  on kvm1 { address 10.7.0.1:7789; }
  on kvm2 { address 10.7.0.2:7789; }
}
X
    drbdadm adjust r0"
}

storage_attach() {
  if try_on "$1" 'grep -q r0 /etc/drbd.conf'; then
    on "$1" 'modprobe drbd; drbdadm up r0'
    succeeds_within "$patience" is_in_sync "$1" || broken "DRBD on $1 does not catch up: $(try_on "$1" 'cat /proc/drbd')"
    on "$1" 'drbdadm primary r0; vgchange -ay vg'
  else
    # LVM must see the volume group only through DRBD, and not on the disk below it.
    on "$1" 'echo "devices { global_filter = [ \"a|/dev/drbd|\", \"r|.|\" ] }" >/etc/lvm/lvmlocal.conf'
    on "$1" 'modprobe drbd; drbdmeta --force 0 v08 /dev/ubda internal create-md'
    configure_drbd "$1" dont-care
  fi
}
is_in_sync() { try_on "$1" 'grep "cs:Connected.*UpToDate/UpToDate" /proc/drbd'; }

storage_prepare() {
  local output
  succeeds_within "$patience" try_on kvm1 'grep cs:Connected /proc/drbd' || broken 'DRBD does not connect'
  on kvm1 'drbdadm new-current-uuid --clear-bitmap r0/0'
  succeeds_within "$patience" is_in_sync kvm2 || broken 'DRBD does not skip its first synchronization'
  on kvm1 'drbdadm primary r0'
  on kvm2 'drbdadm primary r0'
  create_volumes /dev/drbd0
  output=$(try_on kvm1 "leasehold setup --yes $store") && fail "setup accepts DRBD without fencing: $output"
  grep -q 'DRBD resource r0' <<<"$output" || fail "setup has failed, but not because of DRBD: $output"
  note "kvm1: $output"
}

# The setup ends with the exit code of "NOT PROTECTED".
set_up_host() {
  local output
  output=$(try_on "$1" "leasehold setup --yes --accept replication $2 $store") && fail "setup on $1 reports success: $output"
  grep -q '^NOT PROTECTED.*DRBD resource r0' <<<"$output" || fail "setup on $1 does not warn of DRBD: $output"
}

# The volumes are active on both hosts.
define_guests() { on "$1" 'vgchange -ay vg'; define_guest "$1" web 1; define_guest "$1" bystander 2; }
disk_copy() { copy_web_from "$share/$holder.disk"; }

# Without fencing, the best that a host can say is that it has joined, and that only DRBD is wrong.
is_protected() { try_on "$1" 'leasehold status --all' | grep -q 'because kvm. promises'; }

# The configuration that the manual asks for. DRBD freezes both sides, and the one whose handler wins goes on.
scene_cut_cable_with_fencing() {
  configure_drbd kvm1 resource-and-stonith
  configure_drbd kvm2 resource-and-stonith
  succeeds_within "$patience" has_no_alarm $other || fail "DRBD with fencing is not accepted: $(try_on $other 'leasehold status')"
  before_fault
  rm -f "$share"/fence-*
  pull_cable $holder st
  leave_write_pending $holder
  succeeds_within "$patience" test -e "$share/fence-asked.$other" || broken 'DRBD does not call its fence-peer handler'
  pull_cable $holder lan
  cut_power $holder
  touch "$share/fence-done.$other"
  note "the replication link has failed, and DRBD on $other has fenced $holder"
  expect_takeover
  boot_again $other
  configure_drbd kvm1 dont-care
  configure_drbd kvm2 dont-care
}

# Each host keeps writing to its own copy, in which the other host looks dead. They still reach each other over "hb".
scene_cut_cable() {
  local host
  before_fault
  pull_cable $holder st
  note 'the replication link has failed'
  # A failover would begin 8 io timeouts and the watchdog's timeout after DRBD has given up, which takes it up to 20 s.
  ! succeeds_within $((20 + 8 * io_timeout + fire_timeout + 30)) is_anything_doubled || fail 'a guest runs on both hosts'
  runs $holder web && runs $other bystander || fail 'the split has stopped a guest'
  for host in kvm1 kvm2; do expect_words $host 'leasehold status | head -n 1' 'NOT PROTECTED: STORAGE SPLIT'; done
  define_guest $other web 1
  # libvirt's own error sometimes lacks the cause, which it reads from the guest's log a moment too early.
  expect_words $other 'virsh start web || tail -n 3 /var/log/libvirt/qemu/web.log' 'error.*has split'
  write_next_block $holder
}
is_anything_doubled() { try_on $other 'test -e /run/libvirt/qemu/web.pid' || try_on $holder 'test -e /run/libvirt/qemu/bystander.pid'; }
