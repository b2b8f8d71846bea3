# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Judges the notifications of a scene. Each host appends them to a file on its own disk (record_notifications in site.sh).
# The file "sent" has those of the present scene, oldest first, as HOST|TIME|LEVEL|EVENT|ABOUT|TEXT. ABOUT names the incident.

# These events tell of one moment, so no notification ends them.
momentary='autostart_skipped|disk_shared|guest_crashed|holder_killed|host_dead|host_fenced|lease_restored|settings_refused'
declare -A judged=([kvm1]=0 [kvm2]=0) # how many notifications of each host are older than the present scene

# Of a host that is off, the last copy counts.
fetch_notifications() {
  local host
  for host in kvm1 kvm2; do
    touch $host.notifications
    is_off $host || on $host '[ ! -e /var/log/notifications ] || cat /var/log/notifications' >$host.notifications ||
      fail "the notifications of $host cannot be read"
  done
  for host in kvm1 kvm2; do tail -n +$((judged[$host] + 1)) $host.notifications | sed "s/^/$host|/"; done | sort -s -t '|' -k 2,2 >sent
}

mark_judged() {
  local host
  for host in kvm1 kvm2; do judged[$host]=$(wc -l <$host.notifications); done
}

skip_notifications() { fetch_notifications; mark_judged; }

# Fails the scene, but only at its end, so that it still shows what becomes of the guests.
object_to() { # WHAT NOTIFICATIONS
  echo "$2"
  note "$1: $(cut -d '|' -f 1,4 <<<"$2" | sort -u | tr '|' : | xargs)"
  has_objection=yes
}

# Warnings whose HOST:KIND matches the pattern $expected_warnings do not count.
no_warning_so_far() {
  local warnings
  fetch_notifications
  warnings=$(awk -F '|' -v expected="^(${expected_warnings-})\$" '$3 != "ok" && ($1 ":" $4) !~ expected' sent)
  [ -z "$warnings" ] || object_to 'a healthy site has warned' "$warnings"
  mark_judged
}

untold_incidents() {
  local pattern
  tr , '\n' <<<"${incidents[$scene]}" | while read -r pattern; do
    grep -qE "^[^|]*\|[^|]*\|(warning|error)\|[^|]*\|($pattern)\|" sent || echo "\"$pattern\""
  done
}

# Another host than the one that has told of an incident may tell of its end.
# The message that a host is back also ends the loss of its storage.
open_incidents() {
  awk -F '|' -v momentary="^($momentary)\$" -v lasting="${lasting_incident-}" '
    $3 == "ok" { delete open[$5] }
    $3 == "ok" && $5 == "host " cut_off { delete open["storage"] }
    $3 != "ok" && $5 == "storage" { cut_off = $1 }
    $3 != "ok" && $4 !~ momentary && $5 != lasting { open[$5] = $0 }
    END { for (about in open) print open[about] }' sent
}

# The cluster must tell of the beginning of the scene's incidents, and of the end of each incident that it has told of.
judge_incidents() {
  local end=$((SECONDS + 300)) messages
  while fetch_notifications; [ -n "$(untold_incidents; open_incidents)" ] && [ $SECONDS -lt $end ]; do sleep 5; done
  sleep 20 # A message that follows the end counts too.
  fetch_notifications
  messages=$(wc -l <sent)
  note "$messages messages"
  [ -z "$(untold_incidents)" ] || object_to "no host has told of $(untold_incidents | paste -sd ' '), but only of" "$(cat sent)"
  [ -z "$(open_incidents)" ] || object_to 'these incidents have not ended' "$(open_incidents)"
  [ "$messages" -le 4 ] || ! is_among "$scene" "${briefly_told[@]}" || object_to 'that is more than four' "$(cat sent)"
  mark_judged
}

# A scene without an entry in "incidents" must send no warning.
judge_notifications() {
  if is_plain || [ ${#guests[@]} = 0 ]; then return; fi
  if [ -z "${incidents[$scene]-}" ]; then
    no_warning_so_far
  else
    [ -n "${lasting_incident-}" ] || power_hosts_on
    judge_incidents
  fi
  [ -z "${has_objection-}" ] || fail "see $PWD/kvm?.notifications"
}
