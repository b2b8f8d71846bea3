# SPDX-License-Identifier: Apache-2.0
# guard.sh KEPT COMMAND [ARG...]: sees to it that no process of a run outlives the run's leases.
# KEPT is "kept" if descriptor 3 is a copy of a connection of the run that must not end before its
# processes have: to wdmd, or to the daemon that holds the leases. Else it is empty. With it comes
# descriptor 4, in which the disks wait for COMMAND.
# $LEASEHOLD_GUARDED is the mark that the processes of the run have in their environment; nobody else
# may know it, so it must not stand on a command line. $LEASEHOLD_GUARD_RECORD is the file of the run,
# which COMMAND gets as descriptor 7.
#
# The supervisor (the JVM that renews the leases) says on standard input:
#   child PID START   the command's process: /proc/PID/stat field 22 tells it from a later one
#   keeper PID START  the ancestor of all processes of the run (keeper.sh)
#   until TIME        the command may live until TIME: hundredths of a second of /proc/uptime,
#                     which counts suspended time as CLOCK_BOOTTIME does, in an LXC container from
#                     the container's start
#   good NANOS        when the leases are lost unless they are renewed, for COMMAND
#   done              the leases are given back; the guard ends
#   leaving           the supervisor ends with something left to do: COMMAND is to do it
# End of file without "done": the supervisor has died. TIME over without a later one: it is frozen,
# or could not renew. In both cases every process of the run is killed. If the supervisor has died,
# COMMAND is run then: it gives back the leases.
# wdmd lets this host be reset if the last copy of the connection is closed while its test is armed,
# however well all else ends; a daemon gives the leases to others then. So with KEPT, COMMAND is run
# in both cases: it waits until nothing can land, cuts a silent server off if the leases are lost,
# and has the test cleared.
trap '' HUP INT QUIT TERM PIPE USR1 USR2 TSTP TTIN TTOU
# The last close of a disk may hang, and must keep nothing else open.
trap 'exec 2>&- 3<&-' EXIT
cd / && exec >/dev/null
# By this name a run around this one knows that it must not kill this process.
printf lease-guard 2>/dev/null >/proc/$$/comm
{ command exec 7<"${LEASEHOLD_GUARD_RECORD-}"; } 2>/dev/null || exec 7</dev/null
kept=$1
shift

# Whoever kills all of a service or session (systemctl stop after its time limit, the kernel when a
# group's memory is full) kills the run with its command: the guard must be left to see to the rest.
if [ -n "$kept" ]; then
  for tree in /sys/fs/cgroup /sys/fs/cgroup/unified /sys/fs/cgroup/systemd; do
    [ -w $tree/cgroup.procs ] && echo $$ 2>/dev/null >$tree/cgroup.procs
  done
fi
child='0 0' keeper='0 0' until='' good='' leaving=''

# Sets now, in hundredths of a second.
read_clock() {
  IFS=' ' read -r up rest </proc/uptime
  now=$((${up%.*} * 100 + 1${up#*.} - 100))
}

# Waits at most $1 hundredths of a second for a line: 0 it came, 1 end of file, 2 none came.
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

# A wait must be short: the timers of a shell stand still while the host is suspended.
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

# With KEPT it is COMMAND that waits for the end of a process: one that hangs on a silent server
# ends only when that is cut off.
kill_one() {
  case $killed in *" $1 "*) ;; *) clear=0 killed="$killed$1 " ;; esac
  kill -KILL "$1" 2>/dev/null
}

# Kills the given processes and their descendants, one generation after the other. It reads the
# kernel's lists of children and looks at no other process, so other users cannot slow it down.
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
  # Any process can have terabytes shown there. No more is read than execve(2) lets one begin with.
  for one in /proc/[0-9]*/environ; do
    printf '%s\n' "$LEASEHOLD_GUARDED" |
      { head -c 6291456 "$one" | grep -qxzF -f /dev/fd/4; } 4<&0 2>/dev/null && echo "$one"
  done
}

# Kills until nothing new is found twice in a row: a process that is just being made may be missed
# once. Without KEPT it goes on until no process is left.
kill_all() {
  clear=0 rounds=0 killed=' '
  while [ $clear -lt 2 ]; do
    clear=$((clear + 1))
    if exists "$keeper" && [ "$state" != Z ]; then
      [ -n "$kept" ] || clear=0
      kill_trees "${keeper% *}"
    elif keeper_was_killed; then
      # First the processes that are known without a search.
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

# By the flag PF_EXITING. There is no end of file while a thread of it hangs in the kernel.
supervisor_ends() {
  { IFS= read -r stat <"/proc/$PPID/stat"; } 2>/dev/null || return 1
  # shellcheck disable=SC2086 # the fields after the name in parentheses
  set -- ${stat##*) }
  [ $(($7 & 4)) -ne 0 ]
}

# Does what a line says that comes within $1 hundredths of a second: 0 one came, 1 end of file, 2 none.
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
    'good '*) good=${line#good } ;;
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
# A supervisor that works sees now that all have ended, says "until" anew, and clears the test by
# itself once nothing can land any more, which it knows best.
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
  export LEASEHOLD_GUARD_TOLD="$child ${good:-0} $keeper"
  # Again if it was killed: this shell still has the connection.
  while "$@"; [ $? -gt 128 ]; do sleep 1; done
elif [ $why = died ]; then
  exec "$@"
fi
