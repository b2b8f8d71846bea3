# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# guard.sh KEPT COMMAND [ARG...]: ensures that no process of a run outlives the run's leases. COMMAND
# is the cleanup program (Reap.java), not the user's command. KEPT is "kept" if descriptor 3 is a copy
# of a connection that must stay open until the run's processes have ended: to wdmd, or to the daemon
# that holds the leases.
# Otherwise KEPT is empty. $LEASEHOLD_GUARDED is the mark that the processes of the run have in their
# environment. It is secret, so it must not appear on a command line. $LEASEHOLD_GUARD_RECORD is the
# run's record file, which COMMAND gets as descriptor 7.
#
# The supervisor (the JVM that renews the leases) sends these lines on standard input:
#   child PID START   the user's command; START (field 22 of /proc/PID/stat) detects a reused pid
#   keeper PID START  the ancestor of all processes of the run (keeper.sh)
#   until TIME        the command may live until TIME: hundredths of a second of /proc/uptime,
#                     which counts suspended time as CLOCK_BOOTTIME does, in an LXC container from
#                     the container's start
#   done              the leases are released; the guard ends
#   leaving           the supervisor is exiting, and leaves the rest of the cleanup to COMMAND
# End of file without "done" means that the supervisor has died. If TIME passes without a new "until",
# the supervisor is frozen or could not renew. In both cases every process of the run is killed. If
# the supervisor has died, COMMAND is then run to release the leases.
# When the last copy of the kept connection is closed, wdmd lets this host be reset if its test is
# still armed, and a daemon releases the leases. So with KEPT, COMMAND is run in both cases: it waits
# until no write can land, and clears the wdmd test.
trap '' HUP INT QUIT TERM PIPE USR1 USR2 TSTP TTIN TTOU
cd / && exec >/dev/null
# An enclosing run recognises this name, and does not kill this process.
printf lease-guard 2>/dev/null >/proc/$$/comm
{ command exec 7<"${LEASEHOLD_GUARD_RECORD-}"; } 2>/dev/null || exec 7</dev/null
kept=$1
shift

# The guard moves to the root cgroup. A whole cgroup may be killed (by systemctl stop after its time
# limit, or by the kernel when its memory is full), and the guard must survive that to clean up.
if [ -n "$kept" ]; then
  for tree in /sys/fs/cgroup /sys/fs/cgroup/unified /sys/fs/cgroup/systemd; do
    [ -w $tree/cgroup.procs ] && echo $$ 2>/dev/null >$tree/cgroup.procs
  done
fi
child='0 0' keeper='0 0' until='' leaving=''

# Sets $now to the uptime, in hundredths of a second.
read_clock() {
  IFS=' ' read -r up rest </proc/uptime
  now=$((${up%.*} * 100 + 1${up#*.} - 100))
}

# Waits at most $1 hundredths of a second for a line. Returns 0 for a line, 1 for end of file, and 2
# for a timeout.
next_line() {
  seconds=$(($1 / 100)).$(printf %02d $(($1 % 100)))
  if [ -n "${BASH_VERSION-}" ]; then
    # shellcheck disable=SC3045 # not POSIX, but bash has it
    IFS= read -r -t "$seconds" line && return 0
    [ $? -gt 128 ] && return 2
    return 1
  fi
  # shellcheck disable=SC2016 # for the inner shell
  line=$(timeout "$seconds" sh -c 'IFS= read -r line && printf %s "$line"') && return 0
  [ $? -eq 124 ] && return 2
  return 1
}

# Each wait is short, because the timers of a shell stop while the host is suspended.
if [ -n "${BASH_VERSION-}" ]; then nap=100; else nap=300; fi

# Sets name, state, session and started of process $1; fails if there is no such process.
read_stat() {
  stat=''
  { while IFS= read -r part; do stat=$stat$part; done <"/proc/$1/stat"; } 2>/dev/null
  [ -n "$stat" ] || return 1
  name=${stat#*(}
  name=${name%)*}
  # shellcheck disable=SC2086 # the fields after the name in parentheses
  set -- ${stat##*) }
  state=$1 session=$4 started=${20}
}

# Whether the process "PID START" still exists, perhaps as a zombie.
exists() {
  read_stat "${1% *}" && [ "$started" = "${1#* }" ]
}

# Kills process $1 without waiting for it. With KEPT, COMMAND does the waiting, because a process that
# hangs on an unresponsive server ends only when that server answers.
kill_one() {
  case $killed in *" $1 "*) ;; *) clear=0 killed="$killed$1 " ;; esac
  kill -KILL "$1" 2>/dev/null
}

# Kills the given processes and their descendants, one generation after the other. It reads the
# kernel's lists of children and examines no other process, so other users cannot slow it down.
# Keepers are spared with the programs in their sessions, and so are the guards of nested runs.
kill_trees() {
  keepers=' '
  while [ $# -gt 0 ]; do
    next=''
    for one; do
      read_stat "$one" || continue
      [ "$name" != lease-guard ] || continue
      case $keepers in *" $session "*) continue ;; esac
      for list in "/proc/$one/task/"*/children; do
        children=''
        { read -r children <"$list"; } 2>/dev/null
        next="$next $children"
      done
      if [ "$name" = lease-keeper ] || [ "$one" = "${keeper% *}" ]; then
        keepers="$keepers$one "
      else
        kill_one "$one"
      fi
    done
    # shellcheck disable=SC2086 # pids
    set -- $next
  done
}

# Whether the keeper, which is gone, may have left processes behind.
keeper_was_killed() {
  [ "$child" != '0 0' ] && ! grep -qsx all-ended /proc/$$/fd/7
}

# Lists the environments that have the mark. Any user can make this search slow.
marked() {
  printf '%s\n' "$LEASEHOLD_GUARDED" | timeout 2 grep -lsxzF -f - /proc/[0-9]*/environ 2>/dev/null
  [ $? -gt 2 ] || return 0
  # A process can make this file show terabytes, so no more is read than execve(2) allows.
  for one in /proc/[0-9]*/environ; do
    printf '%s\n' "$LEASEHOLD_GUARDED" |
      { head -c 6291456 "$one" | grep -qxzF -f /dev/fd/4; } 4<&0 2>/dev/null && echo "$one"
  done
}

# Kills until two scans in a row find no new process, because one scan may miss a process that is just
# being created. Without KEPT it continues until no process is left.
kill_all() {
  clear=0 rounds=0 killed=' '
  while [ $clear -lt 2 ]; do
    clear=$((clear + 1))
    if exists "$keeper" && [ "$state" != Z ]; then
      [ -n "$kept" ] || clear=0
      kill_trees "${keeper% *}"
    elif keeper_was_killed; then
      # First kill the processes that are known without a search.
      if exists "$child"; then
        [ -n "$kept" ] || [ "$state" = Z ] || clear=0
        kill_trees "${child% *}"
      fi
      for environ in $(marked); do
        [ -n "$kept" ] || clear=0
        victim=${environ#/proc/}
        kill_one "${victim%/environ}"
      done
    fi
    rounds=$((rounds + 1))
    if [ $rounds -lt 50 ]; then sleep 0.05 2>/dev/null || sleep 1; else sleep 1; fi
  done
}

# Whether the supervisor is exiting (PF_EXITING). No end of file arrives while one of its threads
# hangs in the kernel.
supervisor_ends() {
  { IFS= read -r stat <"/proc/$PPID/stat"; } 2>/dev/null || return 1
  # shellcheck disable=SC2086 # the fields after the name in parentheses
  set -- ${stat##*) }
  [ $(($7 & 4)) -ne 0 ]
}

# Waits at most $1 hundredths of a second for a line from the supervisor, and applies it. Returns like
# next_line.
hear() {
  next_line "$1"
  case $? in
    1) return 1 ;;
    2) if supervisor_ends; then return 1; else return 2; fi ;;
  esac
  case $line in
    'child '*) child=${line#child } ;;
    'keeper '*) keeper=${line#keeper } ;;
    'until '*) until=${line#until } ;;
    leaving) leaving=yes ;;
    done) exit 0 ;;
  esac
}

# Waits until there is a reason to kill.
await_reason() {
  why=''
  while [ -z "$why" ]; do
    wait=$nap
    if [ -n "$until" ]; then
      read_clock
      left=$((until - now))
      if [ $left -le 0 ]; then
        why=late
        break
      fi
      [ $left -lt $wait ] && wait=$left
    fi
    hear $wait
    [ $? -eq 1 ] && why=died
  done
}

await_reason
kill_all
# A supervisor that still works now sees that all processes have ended, and sends a new "until". It
# then clears the wdmd test itself, because it knows best when no write can land any more.
while [ $why = late ] && [ -n "$kept" ]; do
  hear 1000
  case $? in
    0)
      await_reason
      kill_all
      ;;
    1) why=died ;;
    *) break ;;
  esac
done

if [ $why = died ] && [ -z "$leaving" ]; then
  echo 'leasehold: the supervisor of this command was killed, so the command was killed too' >&2
fi
if [ -n "$kept" ]; then
  export LEASEHOLD_GUARD_TOLD="$child $keeper"
  # COMMAND is run again if it was killed, since this shell still has the connection.
  while "$@"; [ $? -gt 128 ]; do sleep 1; done
elif [ $why = died ]; then
  exec "$@"
fi
