# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# configured-command.sh UNIT KILLED|MAY_FINISH: runs the command that it reads, as ConfiguredCommand.java describes.
# It uses only pipes, because an alarm must be sent when the disks are full. Some shells make a file for a here-document.
unit=$1 children=$2 child='' group='' watch='' text=''
exec 3<&0
read -r most mark || exit 0
while IFS= read -r line || exit 0; [ "$line" != "$mark" ]; do
  text="$text$line
"
done
# Without systemd, the command's children are in the process group that "timeout" has made.
kill_group() { [ -z "$group" ] || kill -s KILL -- "-$group"; child='' group=''; }
end() {
  if [ "$children" = KILLED ]; then
    systemctl stop "$unit.service"
    [ -z "$child" ] || { kill "$child"; wait "$child"; kill_group; }
  fi
  kill "$watch"; exit 0
}
trap end TERM
shell='(eval "$(cat)") 2>&1; echo "'$mark' $?"'
# The second "cat" takes the output when the daemon no longer reads it, so that no broken pipe ends a delivery.
[ "$children" = KILLED ] || shell="{ $shell; } | { exec 3<&0; { cat; cat >/dev/null; } <&3 2>&- & }"
if [ -d /run/systemd/system ] && command -v systemd-run >/dev/null; then
  if [ "$children" = KILLED ]; then
    set -- --property=TimeoutStopSec=3
  else
    # With a harmless stop signal, systemd waits for the children, and kills them when their time is up.
    # ExitType=cgroup would do the same, but systemd refuses that before version 250.
    set -- --property=KillSignal=SIGCONT --property=TimeoutStopSec="$most" timeout "$most"
  fi
  # "mail" needs a temporary file. If /tmp has no room, the command gets a directory in /run, which only root can use.
  probe='(f=$(mktemp) && exec >"$f" && rm "$f" && head -c 65536 /dev/zero) 2>/dev/null || export TMPDIR="$RUNTIME_DIRECTORY"'
  printf '%s\n' "$probe" "$text" | systemd-run --quiet --collect --pipe --wait --unit="$unit.service" --property=RuntimeMaxSec="$most" \
    --property=RuntimeDirectory="$unit" --property=RuntimeDirectoryMode=0700 "$@" /bin/sh -c "$shell" 2>&1 3<&- &
else
  printf %s "$text" | timeout -k 5 "$most" /bin/sh -c "$shell" 2>&1 3<&- &
  group=$!
fi
child=$!
{ while read -r _ <&3; do :; done; kill $$; } >/dev/null 2>&1 &
watch=$!
# Without systemd, the children of a notification that has ended in time are left alone.
if ! wait "$child" || [ "$children" = KILLED ] || [ -z "$group" ]; then
  kill_group
  echo "$mark"
fi
wait "$watch"
