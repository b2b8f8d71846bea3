# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# keeper.sh: the ancestor of all processes of a run. This shell is a subreaper, so the kernel makes it
# the parent of every orphan among them. It exits with 0 when the last of them has ended. Until then it
# holds the lock of the run (descriptor 31) and the connection to the daemon, which it has inherited.
trap '' HUP INT QUIT TERM PIPE USR1 USR2 ALRM TSTP TTIN TTOU
exec </dev/null >/dev/null 2>&1 3<&- 5<&-
cd /
# An enclosing run recognises this name, and does not take this keeper for one of its own processes.
printf lease-keeper >/proc/$$/comm

# Wait for the shell of gate.sh, which has the other end of descriptor 4 as its descriptor 5. The read
# is in a subshell, because a shell that waits for a subshell also reaps the orphans that end
# meanwhile.
echo ready >&4
(read -r _ <&4)

pause=0.02 rounds=0
while :; do
  children=''
  { read -r children || :; } </proc/$$/task/$$/children && [ -z "$children" ] && break
  rounds=$((rounds + 1))
  [ $rounds -lt 25 ] || pause=0.5
  sleep $pause || sleep 1
done

# This line in the file of the run tells the guard and later runs that the keeper was not killed.
echo all-ended >>/proc/$$/fd/31
exit 0
