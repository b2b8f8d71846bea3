# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The play of storage.sh, which is the same for each storage.
#
# Two guests have HA. "web" runs on $holder, and is the one that is migrated and fails over. "bystander" runs on $other,
# and must outlive whatever happens to $holder. After each event the QEMU of web writes the next block of its disk, filled with
# the mark of its host. The play makes the same write in a local file, and the disk must be equal to that file after each scene.
#
# The file of a storage sets $store, which is the argument of "leasehold setup", and defines these functions:
#   storage_start         starts the server on stor, while the KVM hosts boot
#   storage_attach HOST   connects a host to the storage, after each of its boots
#   disk_create GUEST     creates the disk of a guest as a copy of /mnt/share/empty.raw, which has 16 MiB
#   disk_xml GUEST        prints its <disk> element, with the target vda on the bus virtio
#   disk_copy GUEST       copies it to /mnt/share/found.raw, past the caches of the KVM hosts
# It may also change the following defaults, add functions named scene_*, and replace any function of this file or of ../containers/hosts.sh.

# shellcheck source=testing/lab/containers/hosts.sh
. "$here/containers/hosts.sh"

suite=trixie-storage
watchdog=stand-in # or "none"
scenes='refused-start migration power-cut cut-cable'
io_timeout=3     # empty leaves the choice to "leasehold setup"
fire_timeout=15  # of the watchdog
setup_options=''
store_format=leasehold
patience=150 poll=2
takeover_limit=150 # seconds from a fault until web must run on the other host
cut_seconds=0    # the cable stays out for at least so long, and in any case until the takeover

# storage_prepare: runs once, when both hosts are attached and before Leasehold is set up.
storage_prepare() { :; }

hosts=(kvm1 kvm2) networks=(st lan)
holder=kvm1 other=kvm2
block_size=65536
last_block=0 # block 0 has the boot sector

before_scene() { define_guest $other web 1; } # it is undefined there once the guest has run elsewhere for a while
after_scene() { judge_disk; }

# --- The cluster and its guests

set_up() {
  local server
  fill_share "$here/storage/host"
  start_storage_host
  storage_start &
  server=$!
  at_once install_host "${hosts[@]}"
  wait $server || exit 2
  at_once storage_attach "${hosts[@]}"
  storage_prepare
  set_up_leasehold
  [ "$store_format" = leasehold ] || on kvm1 "leasehold stores convert --to $store_format"
  create_guests
  note "two hosts are set up on $store"
}

# The container "stor" serves the storage at 10.7.0.9, and is also the switch.
start_storage_host() {
  "$debian" boot stor $suite || broken 'stor does not boot'
  on stor 'systemctl -q stop libvirtd{,.socket,-ro.socket,-admin.socket}; mknod /dev/fuse c 10 229; echo 10.7.0.9 stor >>/etc/hosts
    ip link add st up address 52:54:00:00:07:09 type bridge; ip link add lan up type bridge; ip addr add 10.7.0.9/24 dev st'
  touch "$LAB/switch" && mount --bind "/proc/$(container_init stor)/ns/net" "$LAB/switch" || broken 'stor cannot become the switch'
}

# Boots a new host with its cables, libvirt, a watchdog and the packages. Leasehold is not set up yet.
install_host() {
  boot_new_host "$1"
  on "$1" "install-packages /mnt/share/*.deb; /mnt/share/lab/configure-host ${1#kvm} $fire_timeout $io_timeout
    /mnt/share/lab/configure-container $fire_timeout $watchdog"
}

set_up_leasehold() {
  on kvm1 "leasehold setup --yes $setup_options $store; leasehold key export >/mnt/share/key"
  on kvm2 "leasehold setup --yes --key-file /mnt/share/key $setup_options $store"
}

create_guests() {
  # The boot sector halts the processor: cli; hlt; jmp back.
  { printf '\xfa\xf4\xeb\xfd'; head -c 506 /dev/zero; printf '\x55\xaa'; } >"$share/empty.raw"
  truncate -s 16M "$share/empty.raw"
  cp "$share/empty.raw" "$LAB/expected.raw"
  disk_create web
  disk_create bystander
  at_once define_guests "${hosts[@]}"
  on $holder 'virsh start web'
  on $other 'virsh start bystander'
  write_next_block $holder
}

define_guests() { define_guest "$1" web 1; define_guest "$1" bystander 2; }

# define_guest HOST GUEST NUMBER [DISK-ELEMENT]
define_guest() {
  on "$1" "virsh define /dev/stdin <<'XML'
<domain type='qemu'><name>$2</name><uuid>00000000-0000-4000-8000-00000000000$3</uuid><memory unit='MiB'>32</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/></features>
<devices><controller type='usb' model='none'/><memballoon model='none'/>${4:-$(disk_xml "$2")}</devices></domain>
XML"
}

# file_disk_xml PATH and block_disk_xml PATH print the usual <disk> elements, for disk_xml.
file_disk_xml() { echo "<disk type='file'><driver type='raw' cache='none'/><source file='$1'/><target dev='vda' bus='virtio'/></disk>"; }
block_disk_xml() { echo "<disk type='block'><driver type='raw' cache='none' io='native'/><source dev='$1'/><target dev='vda' bus='virtio'/></disk>"; }

runs() { try_on "$1" "virsh domstate $2" | grep -q '^running'; } # HOST GUEST
process_of() { try_on "$1" "cat /run/libvirt/qemu/$2.pid"; }     # HOST GUEST
# The first line counts the guests only while the host renews its leases and has no alarm.
has_no_alarm() { try_on "$1" 'leasehold status' | grep -qE '^(protected|Still checking|All .*guests|The only .*guest|[0-9]+ of [0-9]+ .*guest)'; } # HOST
is_protected() { has_no_alarm "$1"; } # HOST
swap_roles() { local former=$holder; holder=$other other=$former; }

# expect_words HOST COMMAND PATTERN: the output of a command must have a line with this pattern, which is shown.
expect_words() {
  local output line
  output=$(try_on "$1" "$2")
  line=$(grep -m 1 -- "$3" <<<"$output") || fail "\"$2\" on $1 does not say \"$3\": $output"
  note "$1: $line"
}

# migrate GUEST FROM TO
migrate() {
  local output
  output=$(try_on "$2" "virsh migrate --live --p2p --persistent $1 qemu+tcp://$3/system") || fail "$1 was not migrated to $3: $output"
}

# --- The bytes on the disk

# qemu_io HOST COMMAND: has the QEMU of web run a command of qemu-io on the guest's own device.
qemu_io() { try_on "$1" "virsh qemu-monitor-command web --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"$2\"'" >/dev/null; }
mark_of() { echo "0xa${1#kvm}"; }

# write_next_block HOST: a write that completes, and so must be on the disk from now on.
write_next_block() {
  last_block=$((last_block + 1))
  qemu_io "$1" "write -f -P $(mark_of "$1") $((last_block * block_size)) $block_size" || fail "web cannot write on $1"
  head -c $block_size /dev/zero | tr '\0' "\\$(printf %o "$(mark_of "$1")")" |
    dd of="$LAB/expected.raw" bs=$block_size seek=$last_block conv=notrunc status=none
}

# leave_write_pending HOST: a write of a host that is cut off. It aims at the block that the next holder will write first,
# so if it lands after the takeover, it destroys that block.
leave_write_pending() {
  qemu_io "$1" "aio_write -P $(mark_of "$1") $(((last_block + 1) * block_size)) $block_size" || broken "web on $1 takes no write"
}

# marks_in FILE: prints the first byte of each block that was written.
marks_in() { od -An -v -tx1 -w$block_size -j $block_size -N $((last_block * block_size)) "$1" | cut -c1-3 | tr -d '\n'; }

judge_disk() {
  rm -f "$share/found.raw"
  disk_copy web
  cmp -s "$LAB/expected.raw" "$share/found.raw" ||
    fail "the disk is damaged. Its blocks have the marks$(marks_in "$share/found.raw"), and should have$(marks_in "$LAB/expected.raw") (aN is kvmN)"
  note "the disk has exactly the expected bytes:$(marks_in "$share/found.raw")"
}

# --- The scenes

# with_cause ERROR GUEST: libvirt reads the cause of a refusal from the guest's log on $other, and is sometimes too early for it.
with_cause() {
  if grep -q 'resource busy' <<<"$1"; then echo "$1"; else echo "$1"; try_on $other "grep 'resource busy' /var/log/libvirt/qemu/$2.log | tail -n 1"; fi
}

scene_refused_start() {
  local output
  output=$(try_on $other 'virsh start web') && fail "web runs on both hosts"
  output=$(with_cause "$output" web)
  # QEMU's own image lock may refuse the start too, which would prove nothing.
  grep -q "guest web.*$holder" <<<"$output" || fail "the start on $other failed, but no lease has refused it: $output"
  note "$other: $(tail -n 1 <<<"$output")"
  write_next_block $holder
}

scene_migration() {
  for _ in there back; do
    migrate web $holder $other
    swap_roles
    write_next_block $holder
    note "web was migrated to $holder"
  done
}

scene_power_cut() {
  before_fault
  lose_power
}

# Not among the usual scenes: the other host must not act on a record of web that is older than the last migration.
scene_power_cut_after_migration() {
  before_fault
  scene_migration
  sleep 8
  lose_power
}

# The cables are pulled first, so that the storage learns nothing of it.
lose_power() {
  fault_time=$SECONDS
  pull_cable $holder st
  pull_cable $holder lan
  cut_power $holder
  expect_takeover
  boot_again $other
}

scene_cut_cable() {
  before_fault
  pull_cable $holder st
  leave_write_pending $holder
  note "$holder has lost its storage cable, and web has a write pending there"
  expect_takeover
  while [ $((SECONDS - fault_time)) -lt "$cut_seconds" ]; do sleep 1; done
  if was_reset $other; then
    note "$other was reset by its watchdog"
    cut_power $other
    boot_again $other
  else
    try_on $other 'pgrep -f "[g]uest=web,"' >/dev/null && fail "web has a QEMU on both hosts"
    note "$other has ended its QEMU, and was not reset. Ended processes have left $(unsent_bytes $other fin-wait-1) bytes in its sockets"
    plug_cable $other st
    succeeds_within 240 has_sent_everything $other || broken "$other does not send what it has queued"
    note "the cable is back after $((SECONDS - fault_time)) s, and the queues of $other are empty"
  fi
}

# Puts the bystander on the host that will survive, and notes its process and the time.
before_fault() {
  runs $other bystander || migrate bystander $holder $other
  succeeds_within "$patience" can_fail_over || fail "the cluster does not get ready for a failover: $(try_on $other 'leasehold status; leasehold check')"
  bystander_process=$(process_of $other bystander)
  fault_time=$SECONDS
}

# In Leasehold's format, a host that has only just joined would wait for a dead one for as long as an outage is tolerated.
can_fail_over() { [ "$store_format" = sanlock ] || try_on $holder 'leasehold status --all' | grep -q "because $other promises"; }

# Waits until web runs on the other host, which is $holder from then on.
expect_takeover() {
  succeeds_within "$takeover_limit" has_taken_over || fail "web has not failed over to $other: $(try_on $other 'leasehold guests; leasehold why web')"
  ! was_reset $other || fail "the fault of $holder has reset $other"
  note "web runs on $other, $((SECONDS - fault_time)) s after the fault"
  runs $other bystander && [ "$(process_of $other bystander)" = "$bystander_process" ] || fail "the fault of $holder has stopped a guest of $other"
  swap_roles
  write_next_block $holder
}

has_taken_over() { was_reset $other || runs $other web; }

boot_again() {
  power_on "$1"
  storage_attach "$1"
  on "$1" 'systemctl restart leasehold' # it would find the storage by itself, but only at its next attempt
  succeeds_within "$takeover_limit" is_protected "$1" || fail "$1 is not protected after its boot: $(try_on "$1" 'leasehold status')"
  ! runs "$1" web || fail "web runs on both hosts"
  note "$1 is back"
}

# unsent_bytes HOST [STATE]: what a host has yet to send to the storage, over all TCP connections or those in one state.
unsent_bytes() { try_on "$1" 'ss -Htn dst 10.7.0.9' | awk -v state="${2-}" 'state == "" || tolower($1) == state { sum += $3 } END { print sum + 0 }'; }
has_sent_everything() { [ "$(unsent_bytes "$1")" = 0 ]; }
