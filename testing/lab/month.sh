#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays an ordinary month on three hosts, which must send no message, and then five faults, whose messages must agree with the guests' writes.
#   month.sh [SCENE...]        sets the site up, creates its guests, and plays these scenes; by default all of them:
#       month                    reboots patch-day new-host site-off
#       faults                   power-cut crash storage-cable nas-reboot no-ha
#   month.sh judge             judges the records of the last run again
#   month.sh in HOST COMMAND   runs a command on a host of a lab that was kept
#   month.sh end               ends a lab that was kept
#   PACKAGES=DIRECTORY         has the Debian packages to test; the default is packaging/target/quick
#   LAB=DIRECTORY              keeps the hosts and the records; the default is testing/lab/target/month
#   HOLD=1                     stops in the middle of the first fault, keeps the lab, and offers Cockpit
#   KEEP=1                     keeps the lab at the end
# Exit code 0: all messages were right; 1: one was not; 2: a scene could not be played. Needs root, gcc, libfuse3-dev and python3.
set -u
here=$(cd "$(dirname "$0")" && pwd)
LAB=$(realpath -m "${LAB:-$here/target/month}")
export LAB

# shellcheck source=testing/lab/month/site.sh
. "$here/month/site.sh"
# shellcheck source=testing/lab/month/scenes.sh
. "$here/month/scenes.sh"

[ "${1-}" != judge ] || { judge; exit; }
[ "${1-}" != in ] || run_lab "$@"
[ $# != 0 ] || set -- month faults
chosen=()
for word; do
  case $word in
  month) chosen+=(reboots patch-day new-host site-off) ;;
  faults) chosen+=(power-cut crash storage-cable nas-reboot no-ha) ;;
  *) chosen+=("$word") ;;
  esac
done
run_lab "${chosen[@]}"
