# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# configured-command.sh UNIT KILLED|MAY_FINISH [OPTION OF SYSTEMD-RUN...]: runs $LEASEHOLD_COMMAND, as ConfiguredCommand.java describes.
unit=$1.service children=$2 child='' group='' watch=''
shift 2
exec 3<&0
read -r most || exit 0
said=$(mktemp) || exit 0
exit_code() { sed -n 's/^leasehold-code \([0-9]*\)$/\1/p' "$said" | tail -n 1; }
# Without systemd, the command's children are in the process group that "timeout" has made.
reap() { wait "$child"; [ -z "$group" ] || kill -s KILL -- "-$group"; child='' group=''; }
end() {
  if [ "$children" = KILLED ] || [ -n "$group" ]; then
    systemctl stop "$unit" 2>/dev/null
    [ -z "$child" ] || { kill "$child"; reap; }
  fi
  kill "$watch"; rm -f "$said"; exit 0
}
trap end TERM
text=$(mktemp) && printf %s "$LEASEHOLD_COMMAND" >"$text" && exec 4<"$text" && rm -f "$text" || end
shell='(eval "$(cat)"); code=$?; echo; echo "leasehold-code $code"'
if [ -d /run/systemd/system ] && command -v systemd-run >/dev/null; then
  if [ "$children" = KILLED ]; then
    set -- "$@" --property=TimeoutStopSec=3
  else
    # With a harmless stop signal, systemd waits for the children, and kills them when their time is up.
    # ExitType=cgroup would do the same, but systemd refuses that before version 250.
    set -- "$@" --property=KillSignal=SIGCONT --property=TimeoutStopSec="$most" timeout "$most"
  fi
  systemd-run --quiet --collect --pipe --wait --unit="$unit" --property=RuntimeMaxSec="$most" \
    "$@" /bin/sh -c "$shell" >"$said" 2>&1 <&4 3<&- 4<&- &
else
  timeout -k 5 "$most" /bin/sh -c "$shell" >"$said" 2>&1 <&4 3<&- 4<&- &
  group=$!
fi
child=$!
{ while read -r _ <&3; do :; done; kill $$; } >/dev/null 2>&1 &
watch=$!
if [ "$children" = KILLED ]; then
  reap
else
  # systemd-run waits for the children too, and they must not hold up the next command.
  while kill -0 "$child" && [ -z "$(exit_code)" ]; do sleep 0.2; done
  [ -n "$(exit_code)" ] || reap
  group=''
fi
code=$(exit_code)
echo "$code"
{ grep -v '^leasehold-code [0-9]*$' "$said"; echo; } | grep . | tail -n 1 | tail -c 300
echo
rm -f "$said"
wait "$watch"
