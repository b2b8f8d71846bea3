#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# host.sh NFS-VERSION FOLDER run|wdmd|device: mounts the share and, but for "run", starts the daemon with wdmd or with
# the watchdog device itself, and waits until the host is a member. The io timeout is 5 s, or N. With FENCE=1 the
# lab pulls the power cord of a host for it.
v=$1 dir=/mnt/share/$2 how=$3
[ "$v" = 3 ] && v=3,nolock
mkdir -p /mnt/share
mountpoint -q /mnt/share || mount -t nfs -o "vers=$v,hard" srv:/exp /mnt/share || exit 1
mkdir -p "$dir/leases"
case $how in
device) systemctl mask -q --now wdmd ;;
*) systemctl start wdmd ;;
esac
[ "$how" = run ] && exit 0
printf 'disk_lease_dir = "%s/leases"\nio_timeout = %s\n' "$dir" "${N:-5}" > /etc/leasehold/leasehold.conf
[ -z "${FENCE-}" ] || printf '%s\n' 'fence_hosts = "wdmd* device*"' 'fence_command = "h=$LEASEHOLD_HOST; touch /ctl/off.$h; until [ -e /ctl/is-off.$h ]; do sleep 0.2; done"' >> /etc/leasehold/leasehold.conf
systemctl start leasehold
until sanlock client status | grep -q '^s .*:0$'; do sleep 2; done
