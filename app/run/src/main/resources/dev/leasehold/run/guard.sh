# SPDX-License-Identifier: Apache-2.0
# guard.sh KEPT COMMAND [ARG...]: sees to it that no process of a run outlives the run's leases.
# $LEASEHOLD_GUARDED is the line that all of them have in their environment; nobody else may know it,
# so it must not stand on a command line. KEPT is "kept" if descriptor 3 is a copy of a connection of
# the run that must not end before its processes have: to wdmd, or to the daemon that holds the
# leases. Else it is empty. With it comes descriptor 4, in which the disks wait for COMMAND.
#
# The supervisor (the JVM that renews the leases) says on standard input:
#   child PID START   the command's process: /proc/PID/stat field 22 tells it from a later one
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
kept=$1
shift

# Whoever kills all of a service or session (systemctl stop after its time limit, the kernel when a
# group's memory is full) kills the run with its command: the guard must be left to see to the rest.
if [ -n "$kept" ]; then
  for tree in /sys/fs/cgroup /sys/fs/cgroup/unified /sys/fs/cgroup/systemd; do
    [ -w $tree/cgroup.procs ] && echo $$ 2>/dev/null >$tree/cgroup.procs
  done
fi
pid='' start='' until='' good='' leaving=''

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

# Whether the command's process lives: a dead one that nobody has waited for does not count.
child_lives() {
  [ -n "$pid" ] && stat=$(cat "/proc/$pid/stat" 2>/dev/null) || return 1
  # shellcheck disable=SC2086 # the fields after the name in parentheses
  set -- ${stat##*) }
  [ "$1" != Z ] && [ "$1" != X ] && [ "${20}" = "$start" ]
}

marked() {
  printf '%s\n' "$LEASEHOLD_GUARDED" | timeout 2 grep -lsxzF -f - /proc/[0-9]*/environ 2>/dev/null
  [ $? -gt 2 ] || return 0
  # Any process can have terabytes shown there. No more is read than execve(2) lets one begin with.
  for one in /proc/[0-9]*/environ; do
    printf '%s\n' "$LEASEHOLD_GUARDED" |
      { head -c 6291456 "$one" | grep -qxzF -f /dev/fd/4; } 4<&0 2>/dev/null && echo "$one"
  done
}

# With KEPT it is COMMAND that waits for the end of a process: one that hangs on a silent server
# ends only when that is cut off.
kill_one() {
  case $killed in *" $1 "*) ;; *) clear=0 ;; esac
  if kill -KILL "$1" 2>/dev/null && [ -n "$kept" ]; then killed="$killed$1 "; fi
}

# Kills until nothing is found twice in a row: a process that is just being made may be missed once.
kill_all() {
  clear=0 rounds=0 killed=' '
  while [ $clear -lt 2 ]; do
    clear=$((clear + 1))
    child_lives && kill_one "$pid"
    for environ in $(marked); do
      victim=${environ#/proc/}
      kill_one "${victim%/environ}"
    done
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
    'child '*)
      line=${line#child }
      pid=${line% *}
      start=${line#* }
      ;;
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
  export LEASEHOLD_GUARD_TOLD="${pid:-0} ${start:-0} ${good:-0}"
  # Again if it was killed: this shell still has the connection.
  while "$@"; [ $? -gt 128 ]; do sleep 1; done
elif [ $why = died ]; then
  exec "$@"
fi
