#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays a refused start, a migration, a power cut and a cut cable on real storage, and judges by the bytes on the disk.
#   storage.sh rbd|rbd-device|cephfs|gluster|iscsi|drbd|nbd [PACKAGES]
# PACKAGES is a directory with the Debian packages to test; the default is packaging/target/quick.
#   SCENES='migration power_cut'   plays only these scenes
#   ROUNDS=3                       repeats the scenes; HA restarts a guest only three times within an hour
#   IO_TIMEOUT=2 FIRE_TIMEOUT=10   replaces the timeouts that the lab has for this storage
#   LAB=DIRECTORY                  keeps the hosts and the logs there; labs with different directories can run side by side
#   KEEP=1                         leaves the hosts running; "storage.sh STORAGE end" ends them
# Exit code 0: all scenes went as they must; 1: one did not; 2: the lab could not be set up. Needs root, and what debian.sh needs.
set -u
here=$(cd "$(dirname "$0")" && pwd)
storage=${1-}
case $storage in
rbd | rbd-device | cephfs | gluster | iscsi | drbd | nbd) ;;
*) sed -nE '3,11s/^# ?//p' "$0"; exit 64 ;;
esac
packages=${2:-$here/../../packaging/target/quick}
LAB=$(realpath -m "${LAB:-$here/target/storage-$storage}")
export LAB

# shellcheck source=testing/lab/storage/hosts.sh
. "$here/storage/hosts.sh"
# shellcheck source=testing/lab/storage/play.sh
. "$here/storage/play.sh"
# The file of the storage comes last, so that it can replace the defaults and the functions of the other two.
# shellcheck source=/dev/null
. "$here/storage/$storage.sh"
io_timeout=${IO_TIMEOUT:-$io_timeout} fire_timeout=${FIRE_TIMEOUT:-$fire_timeout}

main() {
  [ "$(id -u)" = 0 ] || broken 'it needs root'
  mkdir -p "$LAB"
  exec 8>"$LAB/lock"
  flock --nonblock 8 || broken "another lab runs in $LAB. Name another directory with LAB=DIRECTORY"
  end_lab
  [ "$packages" != end ] || exit 0
  : >"$LAB/typed"
  trap 'save_journals; [ -n "${KEEP-}" ] || end_lab' EXIT
  play
  exit
}
main
