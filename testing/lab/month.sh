#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays an ordinary month on three hosts, which must send no message, and then five faults, whose messages must agree with the guests' writes.
#   month.sh [PHASE...]        sets the site up, creates its guests, and plays these phases; by default all of them:
#       month                    reboots patch-day new-host site-off
#       faults                   power-cut crash storage-cable nas-reboot no-ha
#   month.sh judge             judges the records of the last run again
#   month.sh in HOST COMMAND   runs a command on a host of a lab that was kept
#   month.sh end               ends a lab that was kept
#   PACKAGES=DIRECTORY         has the Debian packages to test; the default is packaging/target/quick
#   LAB=DIRECTORY              keeps the hosts and the records; the default is testing/lab/target/month
#   HOLD=1                     stops in the middle of the first fault, keeps the lab, and offers Cockpit
#   KEEP=1                     keeps the lab at the end
# Exit code 0: all messages were right; 1: one was not; 2: a phase could not be played. Needs root, gcc, libfuse3-dev and python3.
set -u
here=$(cd "$(dirname "$0")" && pwd)
PACKAGES=${PACKAGES:-$here/../../packaging/target/quick}
LAB=$(realpath -m "${LAB:-$here/target/month}")
export LAB

# shellcheck source=testing/lab/month/site.sh
. "$here/month/site.sh"
# shellcheck source=testing/lab/month/phases.sh
. "$here/month/phases.sh"

judge() { python3 "$here/month/judge.py" "$records" $io_timeout; }

main() {
  local word phases=()
  case ${1-} in
  judge) judge; exit ;;
  in) exec "$debian" in "$2" bash -c "${*:3}" ;;
  end) end_lab; exit ;;
  '') set -- month faults ;;
  esac
  for word; do
    case $word in
    month) phases+=(reboots patch-day new-host site-off) ;;
    faults) phases+=(power-cut crash storage-cable nas-reboot no-ha) ;;
    *) declare -F "phase_${word//-/_}" >/dev/null || { sed -nE '3,14s/^# ?//p' "$0"; exit 64; }; phases+=("$word") ;;
    esac
  done
  [ "$(id -u)" = 0 ] || { echo 'the lab needs root, to boot its hosts: use sudo' >&2; exit 77; }
  mkdir -p "$LAB"
  exec 8>"$LAB/lock"
  flock --nonblock 8 || { echo "another lab runs in $LAB" >&2; exit 2; }
  end_lab
  trap 'save_journals; [ -n "${KEEP-}" ] || end_lab' EXIT
  trap 'exit 130' INT TERM
  prepare_lab
  for phase in set-up new-guests "${phases[@]}"; do
    note "--- $phase"
    record begin
    "phase_${phase//-/_}"
    await_health
    [ $phase = set-up ] || await_late_messages
  done
  note "the records are in $records"
  judge
  exit
}
main "$@"
