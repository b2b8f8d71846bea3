# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Judges the first line of "leasehold status": no host may be green while a guest that should run does not write.
# The file "headlines" has each sample of the present scene, as TIME|HOST|GUESTS-THAT-DO-NOT-WRITE|VERDICT|LEVEL|WORDS.

# The stated time is 75 s (docs/internals/safety.md). The rest is for the pause between two writes of a guest, and for a busy lab.
green_limit=90
# After the end of an outage, a guest has this many seconds to catch up with its host's headline.
catch_up=15

headline() { # HOST: prints LEVEL|WORDS, or fails if the host gives no answer
  time_limit=60 on "$1" 'leasehold status --json --no-wait' </dev/null 2>/dev/null |
    perl -MJSON::PP -0777 -ne 'my $verdict = JSON::PP->new->decode($_)->{verdict}; print "$verdict->{level}|$verdict->{words}\n"' 2>/dev/null | grep '^[a-z]'
}
has_level() { headline "$1" | grep "^$2|"; } # HOST LEVEL

# A scene says so before it stops guests on purpose, or hides their writes from the NAS. That holds until their next boot.
expect_no_writes() { # GUEST...
  local guest
  for guest; do count "$guest" boots >"$guest.at-rest"; done
}

# An image without a boot belongs to a guest that is being created. The job of "leasehold run" is no guest.
should_run() { [ "$1" != job ] && [ "$(count "$1" boots)" != "$(cat "$1.at-rest" 2>/dev/null || echo 0)" ]; } # GUEST

is_booting() { # GUEST: whether a host has started it so lately that it need not have written yet
  local host
  for host in kvm1 kvm2; do
    is_off $host || time_limit=30 on $host 'ps -eo etimes,args' </dev/null 2>/dev/null || true
  done | awk -v name="-name guest=$1," -v limit=$green_limit 'index($0, name) && $1 <= limit + 30 { found = 1 } END { exit !found }'
}

sample_headline() { # HOST GUEST...: the guests have not written for too long, and still have the counts in "last_writes"
  local line guest verdict=true
  line=$(headline "$1") || return 0
  if [[ $line = ok\|* ]]; then
    sleep $catch_up
    for guest in "${@:2}"; do
      exceeds "$guest" writes "${last_writes[$guest]}" || is_booting "$guest" || verdict=false
    done
  fi
  echo "$(date +%T)|$1|${*:2}|$verdict|$line" >>headlines
}

# Runs beside all scenes of a site. A command takes a host some seconds, so the hosts are asked only while green would be false.
watch_headlines() {
  local -A last_writes written_at
  local guest writes overdue host
  while sleep 3; do
    overdue=()
    while read -r guest writes; do
      if [ "$writes" != "${last_writes[$guest]-}" ] || ! should_run "$guest"; then written_at[$guest]=$SECONDS; fi
      last_writes[$guest]=$writes
      [ $((SECONDS - written_at[$guest])) -le $green_limit ] || overdue+=("$guest")
    done < <(awk 'NF >= 7 { writes[$1] = $4 } END { for (guest in writes) print guest, writes[guest] }' disks)
    [ ${#overdue[@]} != 0 ] || continue
    for host in kvm1 kvm2; do is_off $host || sample_headline $host "${overdue[@]}"; done
    sleep 7
  done
}

begin_watching_headlines() {
  if is_plain || [ ${#guests[@]} = 0 ]; then return; fi
  : >headlines
  spawn watch_headlines
  headline_watcher=$!
}

judge_headlines() {
  local samples=headlines.$scene
  [ -n "${headline_watcher-}" ] || return 0
  kill -0 "$headline_watcher" || fail 'the headlines were not watched to the end'
  mv headlines "$samples"
  : >headlines
  ! grep '^[^|]*|[^|]*|[^|]*|false|' "$samples" || fail "a host was green while a guest did not write: see $PWD/$samples"
  [ ! -s "$samples" ] || note "$(wc -l <"$samples") headlines were true while guests did not write"
}
