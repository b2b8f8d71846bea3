# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Judges the notifications of a scene. Each host appends them to a file on its own disk (record_notifications in site.sh).
# The file "sent" has those of the present scene, as HOST|TIME|LEVEL|EVENT|ABOUT|TEXT.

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
  for host in kvm1 kvm2; do tail -n +$((judged[$host] + 1)) $host.notifications | sed "s/^/$host|/"; done >sent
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

missing_alarms() {
  local alarm
  for alarm in ${alarms[$scene]}; do grep -qE "^${alarm%:*}\|[^|]*\|(warning|error)\|(${alarm#*:})\|" sent || echo "$alarm"; done
}

open_alarms() {
  awk -F '|' -v endless="^($momentary${lasting_alarms:+|$lasting_alarms})\$" '
    $3 == "ok" { delete open[$1, $4, $5] }
    $3 != "ok" && $4 !~ endless { open[$1, $4, $5] = $0 }
    END { for (key in open) print open[key] }' sent
}

has_warned() { fetch_notifications; grep -qE "^$1\|[^|]*\|warning\|$2\|" sent; } # HOST KIND
have_alarms_ended() { fetch_notifications; [ -z "$(open_alarms)" ]; }

# A scene without an entry in "alarms" must send no warning. Any other must send those alarms, and end all that it has sent.
judge_notifications() {
  local end
  if is_plain || [ ${#guests[@]} = 0 ]; then return; fi
  if [ -z "${alarms[$scene]-}" ]; then
    no_warning_so_far
  else
    [ -n "${lasting_alarms-}" ] || power_hosts_on
    end=$((SECONDS + 300))
    while fetch_notifications; [ -n "$(missing_alarms; open_alarms)" ] && [ $SECONDS -lt $end ]; do sleep 5; done
    [ -z "$(missing_alarms)" ] || object_to "$(missing_alarms | xargs) was not sent, but only" "$(cat sent)"
    [ -z "$(open_alarms)" ] || object_to 'these alarms have not ended' "$(open_alarms)"
    mark_judged
  fi
  [ -z "${has_objection-}" ] || fail "see $PWD/kvm?.notifications"
}
