#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# start.sh run|wdmd|device FOLDER DISK...: a guest that writes to all of these disks, under "leasehold run" or with leases
# from the daemon. DISK=cached: through the page cache. Its log is /var/log/guest.
how=$1 dir=/mnt/share/$2; shift 2
run=(leasehold run --lease-dir "$dir/leases" --wait 600) leases=() disks=()
[ "$how" != run ] || run+=(--io-timeout "${N:-5}") # no daemon runs on such a host
for d in "$@"; do
  image=$dir/${d%=*}.img name=$(printf %s "$dir/${d%=*}.img" | md5sum | cut -c 1-32)
  [ -e "$image" ] || truncate -s 16M "$image"
  run+=(--disk "$image"); disks+=("$image${d#"${d%=*}"}")
  leases+=(-r "__LIBVIRT__DISKS__:$name:$dir/leases/$name:0")
done
exec >> /var/log/guest 2>&1
if [ "$how" = run ]; then
  # again, if it gives up: for up to 90 s the server may wait for a host that vanished
  until grep -qs STARTED /var/log/guest."$1"; do
    "${run[@]}" -- sh -c 'log=$1; shift; echo STARTED > "$log"; exec "$@"' sh "/var/log/guest.$1" /lab/guest "$(hostname)" "${disks[@]}"
    sleep 2
  done
  exit
fi
until "${run[@]}" -- true; do sleep 2; done # makes the lease files; again while the server is slow
exec sanlock client command "${leases[@]}" -c /lab/guest "$(hostname)" "${disks[@]}"
