# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The scenes. Each begins with web1 and vault on kvm1 and db2 on kvm2, ends at its first failed command, and is then judged (outcome.sh).
# The comment behind a function's name is its line in the help.

# The chains that need no snapshot with Leasehold come first, and play while it is made. Among the others, long chains begin early.
# HA restarts a guest only three times within an hour, which limits a chain.
gate=(
  setup+confined+removed-files+new-lease+patch-day+power-cut+nas-last
  setup+storage-cable@squash
  other-storage@nfs3
  two-paths@nfs3
  nas-cable+nas-reboot+late-write+switch-off
  linux-guest
  slow-drain+slow-failover
  restarts
  upgrade
  frozen-daemon+rollback
  stale-copy
  power-fencing
  late-write@plain
  hardware-watchdog
)
comparable=(storage-cable short-cable switch-off switch-reboot late-write nas-cable nas-reboot) # These can be played with plain libvirt, too.
# These leave other settings or guests behind.
last_of_chain=(nas-last local-guest rollback uefi fast-failover switch-reboot isolated-host linux-guest power-fencing)
# These cannot be chained, and begin with a site of this stage.
declare -A own_site=([upgrade]=plain [hanging-disks]=plain [other-storage]=plain [hardware-watchdog]=protected [lvmlockd]=installed [compare-and-write]=installed)
# The incidents that some host must tell of in each fault, as patterns of LEASEHOLD_ABOUT with commas between them.
# All other scenes are healthy, and must send no warning (alarms.sh).
declare -A incidents=(
  [power-cut]='host kvm2'
  [slow-failover]='host kvm1'
  [storage-cable]='host kvm2,storage'
  [short-cable]=storage
  [switch-off]=storage
  [late-write]='host kvm1,storage'
  [hanging-disks]='disks on .*'
  [other-storage]='host kvm1'
  [forced-reboot]='host kvm1'
  [switch-reboot]=storage
  [isolated-host]='host kvm1'
  [nas-cable]=storage
  [nas-reboot]=storage
  [linux-guest]='storage,host kvm2'
  [nas-last]=storage
  [local-guest]='host kvm2'
  [rollback]=storage
  [restarts]='host kvm1'
  [frozen-daemon]='host kvm2'
  [hardware-watchdog]='host kvm1'
  [upgrade]='host kvm2'
  [image-owner]='image_denied.*'
  [removed-files]='image_removed.*'
  [uefi]='host kvm2'
  [fast-failover]='host kvm1'
  [power-fencing]='host kvm2'
)
# In these scenes one host loses its power or its storage, so the whole cluster may send only four messages.
briefly_told=(power-cut slow-failover storage-cable short-cable late-write hanging-disks isolated-host local-guest frozen-daemon hardware-watchdog
  upgrade uefi fast-failover power-fencing)

power_hosts_on() {
  local host
  for host in kvm1 kvm2; do ! is_off $host || { power_on $host; await_protection; }; done
}

# Between two scenes of a chain, guests migrate to where a scene expects them.
restore_site() {
  local host guest
  begin_counting
  for guest in "${guests[@]}"; do
    ! runs "${home[$guest]}" $guest || continue
    if [ "${home[$guest]}" = kvm1 ]; then host=kvm2; else host=kvm1; fi
    await_offers
    on $host leasehold migrate $guest "${home[$guest]}"
  done
  undisturbed kvm1 kvm2 "${guests[@]}"
}

refuses_second_start() {
  on kvm2 virsh dumpxml --inactive db2 | on kvm1 virsh define /dev/stdin
  ! on kvm1 'rm -f /var/log/libvirt/qemu/db2.log; virsh start db2' || fail 'db2 was started a second time'
  # libvirt's own error sometimes lacks the cause, which it reads from the guest's log a moment too early.
  await_output kvm1 'tail -n 3 /var/log/libvirt/qemu/db2.log' 'in use by guest db2.* kvm2' 30
  on kvm1 virsh undefine db2
}

names_missing_login() { # For a moment, the sshd of kvm2 refuses the user that receives migrations.
  on kvm2 'echo DenyUsers leasehold-migration >/etc/ssh/sshd_config.d/deny.conf && systemctl reload ssh'
  prints kvm2 'leasehold check' 'host kvm2 cannot log in to its own libvirt' || fail 'check has not tried the way back'
  prints kvm2 'leasehold drain kvm1 --cold --dry-run' 'web1 would stay: the connection to kvm2 fails' ||
    fail 'the dry run has not tried the connection'
  on kvm2 'rm /etc/ssh/sshd_config.d/deny.conf && systemctl reload ssh'
}

scene_setup() { # After the README's two commands, "check" has nothing to add, and a second start is refused.
  await_offers
  on_both 'leasehold check' >checked || fail "check has failed: see $PWD/checked"
  ! grep -qiE '^ *(warning|unsafe)' checked || fail 'check leaves something to do by hand'
  poll=10 within 120 'a green headline' has_level kvm1 ok # Otherwise no scene could find a headline that is falsely green.
  names_missing_login
  nothing_is_delegated
  refuses_second_start
  undisturbed "${guests[@]}"
}

create_twin() { # HOST GUEST IMAGE: starts a transient guest
  on "$1" virsh create /dev/stdin 2>&1 <<X
<domain type='qemu'><name>$2</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices><controller type='usb' model='none'/><memballoon model='none'/>
<disk type='file'><driver type='raw' cache='none'/><source file='$3'/><target dev='vda' bus='virtio'/></disk></devices></domain>
X
}

new_image() { on kvm1 "truncate -s 8M /mnt/share/images/$1 && chown libvirt-qemu: /mnt/share/images/$1"; } # NAME
count_twins() { on_both "pgrep -f 'name gues[t]=twin' || true" | wc -l; }
end_twins() { on_both 'virsh list --name | grep ^twin | xargs -r -n 1 virsh destroy'; }

scene_two_paths() { # Two guests that name one image by two paths start at the same moment, and only one of them runs.
  local path n=0
  for path in {1..5}.raw; do new_image $path; done
  on kvm1 ln /mnt/share/images/{3,hard-link}.raw
  on kvm2 "ln -s /mnt/share/images /srv/link && mkdir /mnt/other &&
    mount -o $(fstab_line | cut -d ' ' -f 4),nosharecache nas:/srv/share/images /mnt/other"
  for path in /mnt/share//images/1.raw /srv/link/2.raw /mnt/share/images/hard-link.raw /mnt/other/4.raw; do
    n=$((n + 1))
    { create_twin kvm1 twin$n-a /mnt/share/images/$n.raw || true; } &
    create_twin kvm2 twin$n-b $path || true
    wait $!
    [ "$(count_twins)" = 1 ] || fail "$(count_twins) guests run on $n.raw and $path"
    end_twins
  done
  create_twin kvm1 twin /mnt/share/images/5.raw
  prints kvm2 'leasehold why /mnt/other/5.raw' 'in use by guest twin' || fail 'why does not know the disk by its other path'
  prints kvm2 'leasehold run --disk /mnt/other/5.raw -- true' 'in use by guest twin' || fail 'a run was not refused the other path'
  end_twins
  on kvm2 umount /mnt/other
  undisturbed kvm1 kvm2 "${guests[@]}"
}

scene_confined() { # A process under the AppArmor profile of web1 tries what an escaped QEMU would (docs/reference/security.md).
  local allowed
  on kvm1 'cat >/root/escape.py' <"$here/stock/escape.py"
  on kvm1 'python3 /root/escape.py "libvirt-$(virsh domuuid web1)"' | tee attempts
  allowed=$(sed -n 's/^allowed //p' attempts | paste -sd ,)
  note "$(grep -c ^denied attempts) attempts were denied; allowed: $allowed"
  [ "$allowed" = 'own header,link as own image,link in own directory,link as variables' ] || fail 'the profile is not as the documents say'
  ! on kvm1 leasehold status | grep 'not confined' || fail 'status does not see the confinement'
  undisturbed "${guests[@]}"
}

scene_patch_day() { # One host after the other is drained from kvm1, is rebooted, and gets its guests back.
  local host guest
  # The snapshot has only the memory, because a snapshot of the disk would move the counters that the NAS watches.
  on kvm2 virsh snapshot-create-as db2 before-patch --live --memspec /var/lib/libvirt/images/db2.memory --diskspec /mnt/share/images/db2.qcow2,snapshot=no
  refuse_root_between_hosts
  ! on kvm1 ssh -o BatchMode=yes kvm2 true || fail 'root can still log in between the hosts'
  await_offers
  for host in kvm1 kvm2; do
    on kvm1 leasehold drain $host
    [ -z "$(defined $host)" ] || fail "$host still defines $(defined $host)"
    on $host systemctl --no-block reboot || true
    within 300 "the boot of $host" has_booted $host
    if [ $host = kvm1 ]; then
      await_output kvm2 'leasehold status --no-wait' 'away from kvm1: vault, web1'
      # An administrator does not wait until the host has joined the cluster.
      within 300 'the mount on kvm1' on kvm1 test -d /mnt/share/leases
      on kvm1 leasehold drain --end --bring-back
      await_protection
    else
      await_protection
      on kvm1 leasehold drain kvm2 --end </dev/null
      await_offers
      await_output kvm1 'leasehold status' 'away from kvm2: db2'
      on kvm1 leasehold home
    fi
  done
  on_both '! journalctl -u leasehold | grep "slower tunnel"' || fail 'AppArmor has forbidden the forwarded socket'
  prints kvm2 'virsh snapshot-current db2 --name' before-patch || fail 'db2 has lost its snapshot'
  on kvm2 virsh snapshot-delete db2 before-patch --metadata
  on kvm1 leasehold status >patched || true # The alarms are judged after the scene.
  ! grep 'away from' patched || fail 'status names a guest that is away'
  for guest in "${guests[@]}"; do
    grep -Eq "^$guest +running +${home[$guest]} " patched || fail "status does not show $guest at home: see $PWD/patched"
    [ "$(for host in kvm1 kvm2; do ! runs $host $guest || echo $host; done)" = "${home[$guest]}" ] || fail "$guest has no QEMU at home, or has one elsewhere"
  done
  [ "$(defined kvm1)/$(defined kvm2)" = 'vault web1/db2' ] || fail "kvm1 defines $(defined kvm1), and kvm2 $(defined kvm2)"
  [ "$(defined kvm1 --autostart)/$(defined kvm2 --autostart)" = web1/db2 ] || fail 'an autostart setting has changed'
  undisturbed "${guests[@]}"
}

scene_reboot() { # kvm2 is rebooted in order.
  on kvm2 systemctl --no-block reboot || true
  await_restart db2
  await_protection
  undisturbed kvm1 web1 vault
}

scene_power_cut() { # kvm2 loses its power, and boots after the failover.
  cut_power kvm2
  await_restart db2
  power_on kvm2
  await_protection
  poll=5 within 120 'the removal of db2 from kvm2' on kvm2 test ! -e /etc/libvirt/qemu/db2.xml
  undisturbed kvm1 web1 vault
}

nfs_counters() { # HOST: prints OPERATION COUNT MILLISECONDS for each kind of operation on the share
  on "$1" cat /proc/self/mountstats | awk '$1 == "device" { mount = $5 } mount == "/mnt/share" && $1 ~ /^[A-Z_]+:$/ && NF >= 9 { print $1, $2, $8 }' | tr -d :
}

nfs_counters_since() { # HOST FILE: prints how far the counters have risen above those in the file
  nfs_counters "$1" | awk 'NR == FNR { count[$1] = $2; time[$1] = $3; next } $2 > count[$1] { print $1, $2 - count[$1], $3 - time[$1] }' "$2" -
}

note_idle_operations() { # HOST SECONDS: waits for so long. The operations include those of the host's guests.
  nfs_counters "$1" >idle.counters
  sleep "$2"
  nfs_counters_since "$1" idle.counters | awk -v seconds="$2" '{ printf "%s %.2f/s\n", $1, $2 / seconds }' | tee idle.rates
  note "the idle $1 made $(awk '{ all += $2 } END { printf "%.1f", all }' idle.rates) NFS operations a second"
}

# Each write to the share takes up to 3 s from now on. The NAS has only one file system, so its list of NFS clients moves to memory.
slow_nas_down() {
  say 'the NAS is slow'
  on nas 'install /dev/stdin /usr/local/bin/delay-writes' <"$here/stock/delay-writes"
  on nas 'systemctl stop nfsdcld && cp -a /var/lib/nfs/nfsdcld /run && mount --bind /run/nfsdcld /var/lib/nfs/nfsdcld &&
    systemctl start nfsdcld && systemd-run --collect --unit delay-writes delay-writes /srv/share 3'
  nfs_counters kvm2 >slow.counters
}

# Fails unless the NFS client of kvm2 has measured that its writes were slow.
speed_nas_up() {
  local mean
  mean=$(nfs_counters_since kvm2 slow.counters | awk '$1 == "WRITE" { mean = $3 / $2 } END { print int(mean) }')
  note "a write took $mean ms on average"
  [ "$mean" -ge 1000 ] || fail 'the storage was not slow, so this scene proves nothing'
  on nas 'systemctl --quiet is-active delay-writes && systemctl stop delay-writes nfsdcld && umount /var/lib/nfs/nfsdcld &&
    cp -a /run/nfsdcld /var/lib/nfs && systemctl start nfsdcld'
  say 'the NAS is fast again'
}

scene_slow_drain() { # kvm1 is drained while each write to the NAS takes up to 3 s.
  local from
  await_offers
  slow_nas_down
  from=$SECONDS
  on kvm1 leasehold drain
  note "the drain took $((SECONDS - from)) s"
  note "web1 was paused for $(on kvm2 virsh domjobinfo --completed web1 | awk '/^Total downtime/ { print $3 }') ms"
  [ -z "$(defined kvm1)" ] || fail "kvm1 still defines $(defined kvm1)"
  judge
  speed_nas_up
  on kvm1 leasehold drain --end --bring-back
  undisturbed kvm1 kvm2 "${guests[@]}"
}

scene_slow_failover() { # kvm1 loses its power, and its guests fail over while each write to the NAS takes up to 3 s.
  local from
  await_offers
  note_idle_operations kvm2 60 # The manual allows a minute for the TPM state of vault to be recorded.
  slow_nas_down
  cut_power kvm1
  from=$SECONDS
  within 900 'the first restart' has_any_booted
  await_restart web1 $from
  await_restart vault $from
  all_write
  speed_nas_up
  undisturbed kvm2 db2
}

scene_storage_cable() { # kvm2 loses its storage cable, and gets it back after the failover and a boot without the share.
  cable kvm2 san off
  if is_plain; then sleep 150; else await_restart db2; fi
  ! has_booted kvm2 || poll=10 within 400 'the end of the boot of kvm2' on kvm2 systemctl --quiet is-active libvirtd
  cable kvm2 san on
  await_protection
  await_output kvm2 'virsh pool-list' 'images active' 60
  undisturbed kvm1 web1 vault
}

scene_short_cable() { # The same, but the cable is back when db2 has just been killed.
  local events
  is_plain || events=$(on kvm2 "wc -l </var/lib/leasehold/daemon/events")
  cable kvm2 san off
  if is_plain; then sleep 100; else poll=3 within 300 'the loss of the leases' on kvm2 "tail -n +$((events + 1)) /var/lib/leasehold/daemon/events | grep -q holder_killed"; fi
  cable kvm2 san on
  await_recovery
  await_protection
  undisturbed kvm1 kvm2 web1 vault
}

scene_switch_off() { # The one switch is off for 150 s.
  switch off
  sleep 150
  switch on
  await_recovery
  await_protection
}

# A program that writes counters like a guest. Unlike QEMU it locks nothing, so no file server would refuse its late write.
start_job() { # HOST
  local disk=/mnt/share/images/job.qcow2 lease='' booted
  is_plain || lease="leasehold run --lease-dir $store --disk $disk --wait 10m --"
  booted=$(count job boots)
  [ $booted != 0 ] || on nas 'umask 0; truncate -s 1M /srv/share/images/job.qcow2'
  on "$1" 'install /dev/stdin /usr/local/bin/write-counters' <"$here/stock/write-counters"
  on "$1" "systemd-run --collect --unit job $lease write-counters $disk $((booted + 1))"
  within 600 "a write of the job on $1" exceeds job boots $booted
}

# Starts the job of kvm1 on kvm2, reconnects kvm1, and gives its pending writes the time to land.
invite_late_write() {
  start_job kvm2
  cable kvm1 san on
  cable kvm1 lan on
  sleep 130 # The longest pause between two retransmissions of TCP is 120 s.
  on kvm2 systemctl stop job
  await_protection
  undisturbed kvm2 db2
}

scene_late_write() { # kvm1 loses its cable while writes of guests and of a "leasehold run" are pending. With @plain, a write must land late.
  start_job kvm1
  cable kvm1 san off
  if is_plain; then on kvm1 'sleep 10; systemctl kill -s KILL job'; else await_restart web1; fi
  invite_late_write
  is_plain || return 0
  [ -n "$(late_writes)" ] || fail 'no write has landed late even without Leasehold, so this scene proves nothing'
  expected_late_writes=job
  note 'this is the control: without Leasehold, a late write has damaged the disk'
}

scene_hanging_disks() { # The store is on another storage than the disks, and kvm1 loses only the disks for a while. Both hosts must say so.
  local store=/mnt/second/leases from host
  mount_second_storage
  stage_protected
  await_offers
  no_warning_so_far
  cable kvm1 san off
  from=$SECONDS
  for host in kvm2 kvm1; do poll=5 within $((from + green_limit - SECONDS)) "a critical headline on $host" has_level $host critical; done
  note "both hosts were critical after $((SECONDS - from)) s"
  sleep 40
  cable kvm1 san on
  await_recovery
  undisturbed kvm1 kvm2 "${guests[@]}"
}

scene_other_storage() { # After hanging-disks, kvm1 loses the disks while writes are pending, and later the store.
  local store=/mnt/second/leases
  scene_hanging_disks
  scene=hanging-disks judge_incidents
  on_both sync # The reset must not undo the installation.
  start_job kvm1
  cable kvm1 san off
  # kvm1 could release the lease of the dead guest, because the store still answers. Only the pending write forbids that.
  on kvm1 "sleep 10 && pkill -KILL -f 'name gues[t]=web1,' && sleep 20"
  prints kvm2 "leasehold run --lease-dir $store --disk /mnt/share/images/web1.qcow2 -- true" 'in use by guest web1' ||
    fail "kvm1 has not kept the lease of web1 while a write was pending: see $PWD/printed"
  undisturbed kvm1 web1 vault
  cable kvm1 lan off
  await_restart web1
  has_booted kvm1 || fail 'web1 has failed over, although kvm1 was not reset'
  invite_late_write
}

scene_forced_reboot() { # kvm1 loses its cable while writes are pending. Its daemon is killed, and an impatient administrator forces a reboot.
  local from
  start_job kvm1
  prints kvm1 'systemctl show -p RebootWatchdogUSec' '=0 $' || fail 'systemd would take the watchdog'
  cable kvm1 san off
  from=$SECONDS
  on kvm1 'sleep 5; systemctl kill -s KILL --kill-whom=main leasehold; systemd-run --on-active=10 --timer-property=AccuracySec=1 systemctl reboot --force'
  within 140 'the reset of kvm1' has_booted kvm1
  note "kvm1 booted after $((SECONDS - from)) s"
  undisturbed web1 vault
  await_restart web1 $from
  invite_late_write
}

tolerate_isolation() { # SECONDS THE-SHORT-TIME-THAT-FOLLOWS
  on kvm1 leasehold settings isolation_tolerance "$1"
  await_output kvm1 'leasehold status --all' "without a promise for $2 s"
  await_output kvm2 'leasehold status --all' "without a promise for $2 s"
}

qemu_pids() { on kvm1 "pgrep -f 'name gues[t]='" && on kvm2 "pgrep -f 'name gues[t]='"; }

scene_switch_reboot() { # With isolation_tolerance, the one switch is off for 150 s and then for 10 minutes, and the same QEMUs write on.
  local before seconds
  is_plain || tolerate_isolation 600 766
  before=$(qemu_pids)
  for seconds in 150 600; do
    switch off
    sleep $seconds
    switch on
    await_recovery
    await_protection
    undisturbed kvm1 kvm2 "${guests[@]}"
    [ "$(qemu_pids)" = "$before" ] || fail "other QEMUs run after $seconds s without the switch"
  done
}

scene_isolated_host() { # With isolation_tolerance, kvm1 loses both cables while writes are pending, and its daemon is killed meanwhile.
  local from
  tolerate_isolation 90 222
  start_job kvm1
  cable kvm1 san off
  cable kvm1 lan off
  from=$SECONDS
  sleep 60
  on kvm1 'systemctl kill -s KILL --kill-whom=main leasehold'
  sleep $((from + 170 - SECONDS)) # Without the setting, kvm1 would have been reset by now.
  undisturbed kvm1 web1 vault
  { runs kvm1 web1 && runs kvm1 vault; } || fail 'kvm1 has not kept its guests'
  await_restart web1 $from
  # The leases are free 282 s after the last renewal, which may be 30 s older than the fault.
  [ $((SECONDS - from)) -ge 252 ] || fail 'that is before its lease has expired'
  invite_late_write
}

scene_nas_cable() { # The NAS loses its cable for 150 s, and both daemons are killed meanwhile.
  cable nas san off
  sleep 75
  is_plain || on_both 'systemctl kill -s KILL --kill-whom=main leasehold'
  sleep 75
  cable nas san on
  await_recovery
  await_protection
  undisturbed kvm1 kvm2 "${guests[@]}"
}

scene_nas_reboot() { # The NAS is off for two minutes.
  cut_power nas
  sleep 120
  power_on nas
  await_recovery
  await_protection
  undisturbed kvm1 kvm2 "${guests[@]}"
}

# Gives kvm1 the Linux guest "wages" (ledger.sh). Its image is not named *.qcow2, because it has no counters for the NAS to watch.
create_wages() {
  local files=/mnt/share/images/wages log=/var/log/libvirt/qemu/wages.serial file host
  "$here/ledger.sh" make wages
  for file in wages.{kernel,initrd,img}; do on nas "install -m 644 /dev/stdin /srv/share/images/$file" <$file; done
  # A power cut loses the end of a host's own log, which acknowledges the records that are most at risk. So the lab follows that log.
  for host in kvm1 kvm2; do time_limit=0 on $host "touch $log && tail -c +1 -F $log" >$host.wages || true & done
  on kvm1 virt-install --name wages --memory 128 --import --osinfo debian12 --noautoconsole "$lean_guest" --network none \
    --disk $files.img,format=qcow2 --serial pty,log.file=$log,log.append=on \
    --boot "'kernel=$files.kernel,initrd=$files.initrd,kernel_args=$("$here/ledger.sh" options)'"
}

records() { "$here/ledger.sh" count "$1.wages"; } # HOST: prints how many records wages has acknowledged there
has_records() { [ "$(records "$1")" -ge "$2" ]; } # HOST NUMBER

await_records() { within 600 "50 records of wages on $1 $2" has_records "$1" $(($(records "$1") + 50)); } # HOST WHEN

scene_linux_guest() { # Linux on ext4 migrates, outlives a power cut of the NAS, and fails over. It must keep each record that it has acknowledged.
  create_wages
  await_records kvm1 'after its start'
  await_output kvm1 'leasehold check' '4 of 4 HA guests would fail over'
  on kvm1 leasehold migrate wages kvm2
  await_records kvm2 'after its migration'
  no_warning_so_far
  scene_nas_reboot
  await_records kvm2 'after the outage'
  scene_power_cut
  await_records kvm1 'after its failover'
  ! runs kvm2 wages || fail 'wages runs on both hosts'
  on kvm1 virsh destroy wages
  on nas cat /srv/share/images/wages.img >wages.img
  "$here/ledger.sh" audit wages.img kvm{1,2}.wages >wages.audit || fail "wages has failed its audit: see $PWD/wages.audit"
  grep -q ' in 2 boots$' wages.audit || fail "wages has not booted exactly twice: $(cat wages.audit)"
  note "wages: $(cat wages.audit), none is lost, and the disk is sound"
}

# Gives a host the guest "router", whose only disk is local.
create_router() { # HOST
  on "$1" leasehold setup --yes --local /var/lib/libvirt/images /mnt/share/leases
  make_boot_sector
  on "$1" 'cat >/var/lib/libvirt/images/router.raw && truncate -s 16M /var/lib/libvirt/images/router.raw' <guest.raw
  on "$1" virt-install "$lean_guest" '--name router --memory 128 --import --osinfo debian12 --noautoconsole --autostart --disk /var/lib/libvirt/images/router.raw && sync'
  poll=3 within 120 'a write of router' router_writes "$1"
}

router_writes() { # HOST: the guest writes every 5 s
  [ "$(on "$1" 'for pause in 8 0; do od -An -j 512 -N 4 /var/lib/libvirt/images/router.raw; sleep $pause; done' 2>/dev/null | uniq | wc -l)" = 2 ]
}

has_any_booted() { has_booted web1 || has_booted vault || has_booted db2; }

scene_nas_last() { # All machines lose their power, and the NAS boots ten minutes late. A local guest runs before it.
  local machine from
  create_router kvm2
  no_warning_so_far
  for machine in "${machines[@]}"; do cut_power "$machine"; done
  from=$SECONDS
  power_on kvm1
  power_on kvm2
  poll=5 within 580 'a write of router' router_writes kvm2
  note "router wrote after $((SECONDS - from)) s"
  sleep $((from + 600 - SECONDS))
  on_both 'timeout 30 virsh list && { leasehold status || true; }'
  power_on nas
  within 600 'the NFS server' on nas systemctl --quiet is-active nfs-server
  from=$SECONDS
  within 600 'the first start' has_any_booted
  note "the first guest wrote $((SECONDS - from)) s after the NAS"
  all_write
  note "all wrote after $((SECONDS - from)) s"
  await_protection
  router_writes kvm2
}

scene_local_guest() { # kvm2 has only a local guest, and loses its storage cable for 200 s. That guest is restarted meanwhile.
  expect_no_writes db2
  on kvm2 virsh destroy db2
  create_router kvm2
  no_warning_so_far
  cable kvm2 san off
  on kvm2 'sleep 30; timeout 90 virsh "destroy router; start router"; sleep 170'
  router_writes kvm2
  cable kvm2 san on
  await_protection
  router_writes kvm2
  on kvm2 virsh start db2
  undisturbed kvm1 kvm2 web1 vault
}

# Makes a backup of the NAS. Then db2 gets an overlay, and vault moves to kvm2, which the backup knows nothing of.
back_up_and_go_on() {
  await_offers
  within 60 'the backup' on nas 'rm -rf /srv/backup && cp -a /srv/share /srv/backup'
  expect_no_writes db2
  on kvm2 virsh snapshot-create-as db2 overlay --disk-only
  on kvm1 leasehold migrate vault kvm2
  sleep 40
}

# Files keep their inodes, as in a rollback of ZFS.
roll_back() {
  expect_no_writes "${guests[@]}"
  on_both 'for guest in $(virsh list --name); do virsh destroy $guest; done; sleep 10'
  on nas 'cd /srv/share && for file in $(find . -type f); do [ -e /srv/backup/$file ] || rm -f $file; done; cd /srv/backup &&
    for file in $(find . -type f); do dd if=$file of=/srv/share/$file bs=8M conv=notrunc status=none; truncate -r $file /srv/share/$file; touch -r $file /srv/share/$file; done'
}

recover_site() {
  local from
  await_output kvm1 'leasehold status' 'setup --recover' 600
  await_output kvm2 'leasehold status' 'setup --recover' 600
  restored_at=$(wc -l <disks) from=$SECONDS
  prints kvm1 'leasehold setup --recover --yes /mnt/share/leases' 'waits for kvm2' || fail 'kvm1 has not waited for kvm2'
  prints kvm2 'leasehold setup --recover --yes /mnt/share/leases' 'This host is recovered' || fail 'kvm2 is not recovered'
  all_write
  note "all wrote $((SECONDS - from)) s after the first command"
  await_protection
  [ "$(defined kvm1)/$(defined kvm2)" = 'vault web1/db2' ] || fail "kvm1 defines $(defined kvm1), and kvm2 $(defined kvm2)"
  ! on_both 'cat /var/lib/leasehold/daemon/events' | grep storage_split || fail 'the storage was called split'
}

scene_rollback() { # The NAS is rolled back to a snapshot under running hosts, and "setup" recovers the site.
  back_up_and_go_on
  roll_back
  recover_site
}

# A dead host cannot return a delegation, and the NAS keeps the other hosts waiting for it.
nothing_is_delegated() {
  local delegated
  on_both 'ls -R /mnt/share/leases >/dev/null'
  delegated=$(on nas 'for inode in $(awk -F "[ :]+" "/DELEG/ { print \$8 }" /proc/locks); do find /srv/share/leases -inum $inode; done')
  [ -z "$delegated" ] || fail "the hosts have delegations of $(xargs <<<"$delegated")"
}

scene_new_lease() { # kvm2 is cut off from the NAS for a moment, and kvm1 creates a lease file meanwhile, as in a guest's first failover.
  local disk=/var/tmp/disk$RANDOM from
  on kvm2 test -e /sys/module/nfsv4/parameters/directory_delegations || note 'this kernel never delegates a directory'
  sleep 65 # The NAS grants no delegation of a directory soon after it has recalled one.
  nothing_is_delegated
  cable kvm2 san off
  from=$SECONDS
  on kvm1 "touch $disk && timeout 45 leasehold run --lease-dir /mnt/share/leases --disk $disk -- true"
  cable kvm2 san on
  note "the lease was created within $((SECONDS - from)) s"
  await_protection
  undisturbed kvm1 kvm2 "${guests[@]}"
}

# Ends the daemon of a host in seven ways, one after the other, and waits each time until the next daemon has renewed.
harass() { # HOST TIMES
  local i ways=(
    'systemctl kill -s KILL --kill-whom=main leasehold'
    'systemctl restart leasehold'
    'systemctl kill -s KILL leasehold' # with its guard
    'pkill -KILL -f "leasehold-daemon-[g]uard" && sleep 15 && systemctl restart leasehold'
    'apt-get install -y --reinstall --no-install-recommends /root/packages/leasehold_*.deb'
    'systemctl kill -s KILL --kill-whom=main leasehold && sleep 4 && systemctl kill -s KILL --kill-whom=main leasehold'
    'pkill -STOP -f "leasehold-daemon-[g]uard" && systemctl restart leasehold'
  )
  for ((i = 0; i < $2; i++)); do
    local before
    before=$(on "$1" grep -c lockspace_resumed /var/lib/leasehold/daemon/events) || true
    say "$1: ${ways[i % 7]}"
    on "$1" "${ways[i % 7]}"
    poll=4 within 180 "the next daemon of $1" on "$1" "[ \$(grep -c lockspace_resumed /var/lib/leasehold/daemon/events) -gt $before ] && systemctl -q is-active leasehold"
  done
}

watchdog_runs() { await_output "$1" 'leasehold status --all; cat /sys/class/watchdog/watchdog0/{identity,state}' 'armed and protects.* active $'; } # HOST

scene_restarts() { # The daemon of each host is killed, restarted or reinstalled 7 times. Then kvm1 dies, and that of kvm2 suffers 7 more times.
  harass kvm1 7 &
  harass kvm2 7
  wait $!
  watchdog_runs kvm1
  undisturbed kvm1 kvm2 "${guests[@]}"
  no_warning_so_far
  cut_power kvm1
  harass kvm2 7
  all_write
  watchdog_runs kvm2
  undisturbed kvm2 db2
}

# Stops a daemon with SIGSTOP. The host then writes its clock to the console, so that the last line there tells when it was reset.
freeze_daemon() { # HOST
  local renewed last
  renewed=$(on "$1" 'systemctl kill -s STOP --kill-whom=main leasehold && awk "/^lockspace / { last = \$9 } END { print last }" /run/sanlock/leasehold.holders')
  on "$1" systemd-run chrt 1 perl -e "'open O, q(>/dev/ttyS0); while (open U, q(/proc/uptime)) { syswrite O, q(uptime=) . <U>; select undef, undef, undef, 0.3 }'"
  within 200 "the reset of $1" has_booted "$1"
  last=$(grep -ao 'uptime=[0-9]*[.]' "$1.console" | tail -n 1 | tr -dc 0-9)
  note "$1 was reset $((last - renewed)) s after its last renewal"
  [ $((last - renewed)) -ge 80 ] || fail 'its leases were still valid then'
  [ $((last - renewed)) -lt 140 ] || fail 'its leases were free by then'
}

scene_frozen_daemon() { # The daemon of kvm2 freezes. Softdog must reset the host before its leases are free.
  local from=$SECONDS
  freeze_daemon kvm2
  await_restart db2 $from
  await_protection
  undisturbed kvm1 web1 vault
}

scene_hardware_watchdog() { # The same on kvm1, which runs in QEMU for this scene, with Debian 13's own kernel and an i6300esb.
  local from=$SECONDS
  prints kvm1 'cat /sys/class/watchdog/watchdog*/{identity,state}' '^i6300ESB timer (Software Watchdog active in)?active $' ||
    fail 'the hardware is not the only active watchdog of kvm1'
  note "kernel $(on kvm1 uname -r)"
  freeze_daemon kvm1
  cut_power kvm1 # An emulated boot would take minutes.
  lasting_incident='host kvm1'
  await_restart web1 $from
  undisturbed kvm2 db2
}

daemon_pid() { on "$1" systemctl show --value -p MainPID leasehold; } # HOST

upgrade_host() { # HOST
  local former
  former=$(daemon_pid "$1")
  install_packages "$1"
  [ "$(daemon_pid "$1")" != "$former" ] || fail "$1 still runs the daemon of the previous version"
}

scene_upgrade() { # Both hosts have the previous version. kvm1 is upgraded in a drain, and kvm2 under its guest. Then kvm2 dies.
  stage_protected "$run/earlier"
  note "from $(dpkg-deb -f "$run"/earlier/leasehold_*.deb Version)"
  all_write
  await_offers
  on kvm1 leasehold drain
  skip_notifications # Only the notifications from the first upgrade on are judged.

  upgrade_host kvm1
  on kvm1 leasehold drain --end --bring-back
  runs kvm1 web1 && runs kvm1 vault || fail 'the guests that the previous version has moved off kvm1 have not come back'
  [ "$(defined kvm2)" = db2 ] || fail "kvm2 defines $(defined kvm2)"
  await_protection
  await_offers # The hosts have different versions.
  refuses_second_start

  upgrade_host kvm2
  await_protection
  await_offers
  refuses_second_start
  sleep 100 # The former guard, or a device that nobody feeds, would have struck by then.
  watchdog_runs kvm1
  watchdog_runs kvm2
  on_both 'test -S /run/sanlock/guard.sock && pgrep -cf "leasehold-daemon-[g]uard" | grep -x 1'
  nothing_is_delegated
  undisturbed kvm1 kvm2 "${guests[@]}"
  no_warning_so_far
  cut_power kvm2
  await_restart db2
  undisturbed kvm1 web1 vault
}

scene_image_owner() { # An image is given to root, as by a libvirt that cleans up late. Then the NAS locks that of a stopped guest.
  local image=/srv/share/images/db2.qcow2 from
  on kvm2 virsh suspend db2 # so that it counts no errors
  on nas chown root: $image
  from=$SECONDS
  within 60 'the alarm' on kvm2 'grep image_denied /var/lib/leasehold/daemon/events'
  note "the alarm came after $((SECONDS - from)) s"
  await_output kvm2 'leasehold status' 'chown -h libvirt-qemu /mnt/share/images/db2.qcow2' 30
  on nas chown libvirt-qemu: $image
  within 60 'the end of the alarm' on kvm2 'grep problem=image_denied /var/lib/leasehold/daemon/events'
  expect_no_writes db2
  on kvm2 virsh destroy db2
  on nas "systemd-run --unit locker qemu-io -c 'sleep 900000' $image"
  await_output kvm2 'leasehold why db2' 'file lock' 60
  on nas systemctl stop locker
  await_output kvm2 'leasehold why db2' 'can start' 60
  on kvm2 virsh start db2
  undisturbed kvm1 kvm2 web1 vault
}

# Migrates a guest so that its source never learns of the arrival. The source's libvirt is traced until await_end_of_copy.
migrate_without_answer() { # GUEST FROM TO
  on "$2" 'systemd-run --collect --unit owners strace -f -e trace=/chown -o /run/owners -p $(systemctl show -P MainPID libvirtd)'
  within 30 "the trace on $2" on "$2" 'grep -q "^TracerPid:.[1-9]" /proc/$(systemctl show -P MainPID libvirtd)/status'
  on "$3" 'install /dev/stdin /root/lose-answer && mount --bind /root/lose-answer /usr/bin/virt-ssh-helper' <"$here/lose-answer"
  on "$2" leasehold migrate "$1" "$3" >migrated 2>&1 || fail "the command denies the arrival of $1: see $PWD/migrated"
  cat migrated
  on "$3" umount --lazy /usr/bin/virt-ssh-helper
}

await_end_of_copy() { # GUEST HOST
  within 60 "the end of the copy of $1" on "$2" "test ! -e /run/libvirt/qemu/$1.xml"
  ! on "$2" "systemctl stop owners; grep /mnt/share /run/owners" || fail "$2 has changed the owner of a shared file"
  ! on "$2" "tail -n 3 /var/log/libvirt/qemu/$1.log | grep 'terminating on signal'" || fail "the copy of $1 has closed its images"
}

scene_stale_copy() { # Two migrations lose the destination's answer. The daemon ends the stale copy, and a person a suspended one.
  local remedy
  on kvm2 virsh snapshot-create-as db2 before-cut --live --memspec /var/lib/libvirt/images/db2.memory --diskspec /mnt/share/images/db2.qcow2,snapshot=no
  await_offers
  migrate_without_answer db2 kvm2 kvm1
  await_end_of_copy db2 kvm2
  [ -z "$(defined kvm2)" ] || fail 'db2 is still defined on kvm2'
  on kvm2 "journalctl -u leasehold | grep 'the stale copy of .*db2.* was ended'" || fail 'no stale copy was left, so this scene proves nothing'
  await_output kvm1 'virsh snapshot-current db2 --name' before-cut 60
  on kvm1 virsh snapshot-delete db2 before-cut --metadata
  poll=5 within 60 'a green headline' has_level kvm2 ok
  no_warning_so_far

  on kvm1 virsh suspend vault
  migrate_without_answer vault kvm1 kvm2
  remedy=$(tr -s ' \n' ' ' <migrated | grep -o 'leasehold guests vault --end-copy') || fail "no remedy is named: see $PWD/migrated"
  on kvm1 "$remedy"
  await_end_of_copy vault kvm1
  on kvm2 virsh resume vault
  poll=5 within 120 'a green headline' has_level kvm1 ok
  expected_warnings='kvm1:guest_lacks_lease' no_warning_so_far
  undisturbed kvm1 kvm2 "${guests[@]}"
}

scene_removed_files() { # A job on the NAS deletes the lease of db2, and then renames its image.
  local lease from=$SECONDS image=/srv/share/images/db2.qcow2
  lease=/srv/share/leases/$(printf /mnt/share/images/db2.qcow2 | md5sum | head -c 32)
  on nas "rm $lease && mv $image $image.old"
  poll=3 within 60 'the lease' on nas test -e "$lease"
  note "the lease was back after $((SECONDS - from)) s"
  poll=3 within 60 'the alarm' on kvm2 'grep image_removed /var/lib/leasehold/daemon/events'
  on nas mv $image.old $image
  refuses_second_start
  undisturbed "${guests[@]}"
}

scene_uefi() { # A guest with UEFI and a TPM fails over under AppArmor, and finds the state of both.
  local resets
  make_uefi_disk
  expect_no_writes db2
  on kvm2 virsh destroy db2
  guests=(web1 vault uefi)
  lean_guest='' create_guest kvm2 uefi uefi.raw --vcpus 1 --memory 256 --tpm default --network none --graphics none --controller usb,model=none \
    --boot uefi,firmware.feature0.name=secure-boot,firmware.feature0.enabled=no
  all_write
  begin_counting
  resets=$(count uefi tpm_resets)
  sleep 60 # The manual allows a minute for a change of firmware state to be recorded.
  cut_power kvm2
  await_restart uefi
  [ "$(count uefi uefi_boots)" = 2 ] || fail 'the guest has lost its UEFI variable'
  exceeds uefi tpm_resets "$resets" || fail 'the guest has lost the state of its TPM'
  prints kvm1 'ps -eo label,args' '\(enforce\) [^ ]* -name guest=uefi' >/dev/null || fail 'AppArmor does not confine the guest'
}

scene_fast_failover() { # With fast failover, kvm1 loses both cables, and its watchdog must reset it before the failover.
  local from
  on nas 'nfsconf --set nfsd lease-time 20 && nfsconf --set nfsd grace-time 20 && systemctl restart nfs-server' # as the manual says
  all_write
  on kvm1 leasehold settings isolation_tolerance 5
  await_output kvm1 'leasehold status --all' 'without a promise for 16 s'
  await_output kvm2 'leasehold status --all' 'without a promise for 16 s'
  sleep 60 # A daemon that has just started leaves the guests of other hosts alone.
  undisturbed kvm1 kvm2 "${guests[@]}"
  cable kvm1 san off
  cable kvm1 lan off
  from=$SECONDS
  within 120 'the reset of kvm1' has_booted kvm1
  undisturbed web1 vault
  note "kvm1 booted after $((SECONDS - from)) s"
  await_restart web1 $from
  cable kvm1 san on
  cable kvm1 lan on
  await_protection
  undisturbed kvm2 db2
}

# Gives both hosts a simulated BMC on the network "lan", and the manual's fence_command.
set_fencing_up() {
  local host address command
  command=$(grep -o 'fence_command = ".*"$' "$here/../../docs/guide/fencing.md")
  ip link set lan address 02:00:00:00:01:00 # A bridge would take the address of whichever cable is plugged in.
  for host in kvm1 kvm2; do
    address=10.1.0.10${number[$host]}
    ip address add $address/24 dev lan
    ("$here/bmc.py" $address "! '$here/stock.sh' --call is_off $host" "'$here/stock.sh' --call cut_power $host" >>bmc 2>&1 &)
    on_both "echo $address $host-ipmi >>/etc/hosts"
    on $host 'cat >>/etc/leasehold/private/leasehold.conf.private' <<<"${command/--lanplus/--lanplus --cipher=3}"
  done
  set_bmc_password wrong
  on_both 'systemctl restart leasehold'
}

set_bmc_password() { on_both "printf '%s\n' '#!/bin/sh' 'echo $1' | install -m 700 /dev/stdin /etc/leasehold/private/ipmi-password && sync -f /etc"; } # PASSWORD

# The hosts keep their way to the NAS and to the BMCs.
separate_hosts() { # on|off
  local port
  for port in kvm{1,2}-{lan,san}; do bridge link set dev $port isolated "$1"; done
}

scene_power_fencing() { # With fence_ipmilan, neither a frozen daemon nor a lost network gets kvm2 fenced. The loss of both cables does, at once.
  local from
  set_fencing_up
  await_output kvm1 'leasehold check' 'cannot read the power state of host kvm2'
  set_bmc_password secret
  await_output kvm1 'leasehold check' 'the fence agent says that host kvm2 is on'
  [ "$site" = nfs3 ] || prints kvm1 'leasehold check' 'file locks of a dead host' || fail 'check does not warn of the lease time'
  await_protection
  await_end_of_doubts
  sleep 65 # A host is fenced at once only after a minute of prompt renewals.
  on kvm2 'systemctl kill -s STOP --kill-whom=main leasehold && sleep 10 && systemctl kill -s CONT --kill-whom=main leasehold'
  sleep 65
  separate_hosts on
  sleep 12
  separate_hosts off
  sleep 65
  ! grep off bmc || fail 'a harmless fault has got a host fenced'
  no_warning_so_far
  cable kvm2 san off
  cable kvm2 lan off
  from=$SECONDS
  within 30 'the fencing of kvm2' is_off kvm2
  note "kvm2 was off after $((SECONDS - from)) s"
  await_restart db2 $from
  # With NFS 4, the restart has had to wait for the file locks of kvm2.
  ! on kvm1 'journalctl -u leasehold' | grep 'failing over -> failed' || fail 'db2 was reported as failed'
  cable kvm2 san on
  cable kvm2 lan on
  undisturbed kvm1 web1 vault
}

scene_lvmlockd() { # lvmlockd uses Leasehold on kvm1 and sanlock's daemon on kvm2. The daemon of kvm1 is killed, and then kvm1 dies.
  local host from
  on_both '{ [ -e /dev/watchdog ] || modprobe softdog; } && apt-get install -y --no-install-recommends sanlock lvm2-lockd'
  on kvm1 systemctl stop lvmlockd sanlock
  install_packages kvm1
  on kvm1 /usr/lib/leasehold/take-over sanlock
  for host in kvm1 kvm2; do
    on $host "echo 'local { host_id = ${number[$host]} } global { use_lvmlockd = 1 }' >/etc/lvm/lvmlocal.conf && systemctl start wdmd sanlock lvmlockd"
  done
  on kvm1 'systemctl is-active leasehold && vgcreate --shared vg /dev/vdb && lvcreate -aey -l 1 -n one vg && echo written | dd of=/dev/vg/one conv=fsync'
  on kvm2 'vgchange --lockstart vg && lvcreate -aey -l 1 -n two vg'
  on kvm1 'systemctl kill -s KILL --kill-whom=main leasehold'
  sleep 160 # A lease that nobody renews has expired by then.
  prints kvm2 'lvchange -aey vg/one' 'locked by other host'
  prints kvm1 'lvchange -aey vg/two' 'locked by other host'
  undisturbed kvm1 kvm2
  cut_power kvm1
  from=$SECONDS
  poll=5 within 300 'the volume of kvm1' on kvm2 lvchange -aey vg/one
  note "kvm2 got the volume after $((SECONDS - from)) s"
  [ $((SECONDS - from)) -ge 120 ] || fail 'that is before the lease has expired'
  on kvm2 grep -aq ^written /dev/vg/one
}

scene_compare_and_write() { # Leasehold and sanlock 5 exclude each other on a SCSI disk that has COMPARE AND WRITE.
  install_packages kvm1
  tar -c -C "$("$here/packages.sh" sid)" . | on kvm1 'mkdir /opt/five && tar -x -C /opt/five'
  on kvm1 'cat >compare-and-write && bash compare-and-write' <"$here/stock/compare-and-write"
}
