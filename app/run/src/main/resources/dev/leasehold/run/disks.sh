# SPDX-License-Identifier: Apache-2.0
# disks.sh FILE PID DISK...: notes down in FILE which files the disks are that process PID is to make:
# other runs know them by that, also once they are renamed.
file=$1 pid=$2
shift 2
# Once the run has ended, somebody else can put a link in the place of its file.
exec 3>>"$file"
for disk; do
  until [ -f "$disk" ]; do
    [ -e "/proc/$pid" ] || exit 0
    sleep 0.5 2>/dev/null || sleep 1
  done
  printf 'made %s %s\n' "$(stat -L -c '%d %i' "$disk")" "$disk" >&3
done
