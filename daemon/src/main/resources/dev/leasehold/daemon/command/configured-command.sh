# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# configured-command.sh UNIT [OPTION OF SYSTEMD-RUN...]: runs $LEASEHOLD_COMMAND, as ConfiguredCommand.java describes.
unit=$1.service
shift
exec 3<&0
read -r most || exit 0
said=$(mktemp) || exit 0
end() { systemctl stop "$unit" 2>/dev/null; kill "$child" "$watch"; rm -f "$said"; exit 0; }
trap end TERM
text=$(mktemp) && printf %s "$LEASEHOLD_COMMAND" >"$text" && exec 4<"$text" && rm -f "$text" || end
shell='(eval "$(cat)"); code=$?; echo; echo "leasehold-code $code"'
if [ -d /run/systemd/system ] && command -v systemd-run >/dev/null; then
  systemd-run --quiet --collect --pipe --wait --unit="$unit" --property=RuntimeMaxSec="$most" \
    "$@" /bin/sh -c "$shell" >"$said" 2>&1 <&4 3<&- 4<&- &
else
  timeout -k 5 "$most" /bin/sh -c "$shell" >"$said" 2>&1 <&4 3<&- 4<&- &
fi
child=$!
{ while read -r _ <&3; do :; done; kill $$; } >/dev/null 2>&1 &
watch=$!
wait "$child"
code=$(sed -n 's/^leasehold-code \([0-9]*\)$/\1/p' "$said" | tail -n 1)
echo "$code"
{ grep -v '^leasehold-code [0-9]*$' "$said"; echo; } | grep . | tail -n 1 | tail -c 300
echo
rm -f "$said"
wait "$watch"
