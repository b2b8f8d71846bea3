#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# san.sh: makes a SCSI disk with COMPARE AND WRITE, which sanlock 5 (in /ctl/five) uses for new leases, and a logical
# volume on it. Two daemons, sanlock 5 and Leasehold, must keep each other out on both.
five="/ctl/five/lib64/ld-linux-x86-64.so.2 --library-path /ctl/five/usr/lib/x86_64-linux-gnu --argv0 sanlock /ctl/five/usr/sbin/sanlock"
bad=0; export SANLOCK_PRIVILEGED=0
for module in sd_mod target_core_file tcm_loop dm_mod; do modprobe $module; done
config=/sys/kernel/config; mountpoint -q $config || mount -t configfs none $config
disk=$config/target/core/fileio_0/san loop=$config/target/loopback/naa.6001405000000001
truncate -s 64M /san.img; mkdir -p $disk
echo "fd_dev_name=/san.img,fd_dev_size=$((64 << 20))" > $disk/control; echo 1 > $disk/enable
echo 1 > $disk/attrib/emulate_write_cache # else it refuses the flags of the command that sanlock sends
mkdir -p $loop/tpgt_1/lun/lun_0; echo naa.6001405000000002 > $loop/tpgt_1/nexus; ln -s $disk $loop/tpgt_1/lun/lun_0/disk
until [ -b /dev/sda ]; do sleep 0.2; done
dmsetup create volume --noudevsync --uuid LVM-lab --table "0 65536 linear 8:0 65536"; dmsetup mknodes

is() { [ "$2" = "$3" ] || { bad=1; echo "  $1: $2 instead of $3"; }; }
client() { local run=$1; shift; SANLOCK_RUN_DIR=$run $five client "$@" 2>&1 | sed -n 's/.* done //p' | tail -n 1; }
leader() { $five direct read_leader -r $lease | sed -n "s/^$1 //p"; }
for device in /dev/sda /dev/mapper/volume; do
  one=$(mktemp -d) two=$(mktemp -d) lease=LS:LEASE:$device:1048576
  $five direct init -s LS:0:$device:0 -o 2 > /dev/null; $five direct init -r $lease > /dev/null
  is "made for COMPARE AND WRITE" "$($five direct read_leader -r $lease | grep -c CAW)" 1
  SANLOCK_RUN_DIR=$one $five daemon -D -w 0 -U root -G root -e five > $one/log 2>&1 &
  SANLOCK_RUN_DIR=$two leasehold sanlock daemon -D -w 0 -U root -G root -e ours > $two/log 2>&1 &
  until [ -S $one/sanlock.sock ] && [ -S $two/sanlock.sock ]; do sleep 0.2; done
  is "sanlock 5 joins" "$(client $one add_lockspace -s LS:1:$device:0 -o 2)" 0
  is "Leasehold joins" "$(client $two add_lockspace -s LS:2:$device:0 -o 2)" 0
  for who in "$one $two 1" "$two $one 2"; do
    read -r holder other id <<< "$who"
    SANLOCK_RUN_DIR=$holder $five client command -r $lease -c /bin/sleep 5 > $holder/client 2>&1 &
    until [ "$(leader timestamp)" != 0 ]; do sleep 0.2; done
    is "the owner" "$(leader owner_id)" "$id"
    is "the other is refused" "$(client $other command -r $lease -c /bin/true)" -243
    wait $!
  done
  kill -9 $(jobs -p); wait
  echo "  $device: sanlock 5 and Leasehold keep each other out"
done 2>/dev/null
exit $bad
