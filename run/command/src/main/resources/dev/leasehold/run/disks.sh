# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# disks.sh FILE PID DISK...: waits until process PID has created each DISK, and appends its device and
# inode to the run record FILE. Other runs identify the disk by them, even after it is renamed.
file=$1 pid=$2
shift 2
# FILE is opened only once, because after the run has ended another user could replace it by a link.
exec 3>>"$file"
for disk; do
  until [ -f "$disk" ]; do
    [ -e "/proc/$pid" ] || exit 0
    sleep 0.5 2>/dev/null || sleep 1
  done
  printf 'made %s %s\n' "$(stat -L -c '%d %i' "$disk")" "$disk" >&3
done
