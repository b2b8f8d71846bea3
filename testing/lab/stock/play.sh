# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Plays the chains of a run. The directory $run has all that is needed to continue it:
#   chains           the chains, one on each line
#   machines         the kind of its machines
#   seconds          the duration of each part that has ended or was interrupted
#   packages         the packages under test
#   C.S.row          the result of scene S of chain C. A scene that has a result is not played again, not even after a failure.
#   C.S-SCENE/       the log, consoles and journals of the site that was booted for that scene, and served the following ones

scenes_of() { tr + ' ' <<<"${1%@*}"; } # CHAIN
digest() { cat "$@" | sha256sum | head -c 8; } # FILE...

# Starts a function in a process that ends with this one, even if this one is killed. Signals of the terminal do not reach it,
# because an interrupted scene would otherwise count as failed.
spawn() { setpriv --pdeathsig KILL setsid "$here/stock.sh" --call "$@" & } # FUNCTION ARGUMENT...

# Like "isolated", in a new directory, and with the output in its file "log". Descriptor 4 leads to the terminal.
logged() { new_directory "$1"; isolated "$@" 4>&1 >"$1/log" 2>&1; } # DIRECTORY FUNCTION ARGUMENT...

# --- Snapshots

declare -A former_stage=([installed]='' [plain]=installed [protected]=plain)

snapshot_of() { # STAGE: prints its directory
  if [ "$1" = protected ]; then echo "$snapshots/protected-$(digest "$run"/packages/*.deb)"; else echo "$snapshots/$1"; fi
}

provide_snapshot() { # STAGE: makes it unless it exists, or has failed in this run
  local directory
  directory=$(snapshot_of "$1")
  [ -z "${former_stage[$1]}" ] || provide_snapshot "${former_stage[$1]}" || return
  {
    flock 9
    [ ! -e "$directory/made" ] || return 0
    [ ! -e "$run/snapshot-failed" ] || return 1
    say "making the snapshot $directory"
    site='' logged "$directory" make_snapshot "$1" && return
    say "that snapshot has failed: see $directory/log" | tee "$run/snapshot-failed"
    return 1
  } 9>"$directory.lock"
}

make_snapshot() { # STAGE
  if [ "$1" = installed ]; then
    install_machines
  else
    trap keep_journals EXIT
    boot_site "${former_stage[$1]}"
    "stage_$1"
    shut_site_down
    trap - EXIT
  fi
  : >made
}

# --- One site

end_scene() { # RESULT
  local row=$run/$chain_number.$scene_number
  format_row "$scene${site:+@$site}" "$1" "$(sed -z 's/\n$//; s/\n/; /g' notes)" | tee "$row.new" >&4
  mv "$row.new" "$row.row"
  : >notes
  scene_number=$((scene_number + 1))
}

before_scene() {
  [ $scene_number = $first_scene_number ] || restore_site
  await_end_of_doubts
  begin_counting
}

after_scene() {
  judge
  judge_notifications
  judge_headlines
}

keep_journals() {
  local machine
  for machine in "${machines[@]}"; do is_off $machine || on $machine 'timeout 60 journalctl --merge --no-pager' >$machine.journal || true; done
  [ -z "$keep" ] || { say "the machines stay on in $PWD" >&4; sleep infinity; }
}

# Boots a snapshot, brings it to the wanted stage, and plays the scenes until one of them fails.
play_site() { # STAGE-OF-SNAPSHOT WANTED-STAGE CHAIN-NUMBER SCENE-NUMBER SCENE...
  chain_number=$3 first_scene_number=$4 scene_number=$4 scene=$5 began=$SECONDS
  : >notes
  set -E
  trap 'note "a command has failed in ${FUNCNAME[*]:0:2}"' ERR
  trap '[ $? = 0 ] || end_scene FAILS; keep_journals' EXIT
  [ "$scene" != hardware-watchdog ] || kind[kvm1]=qemu
  [ "$2" != installed ] || guests=()
  boot_site "$1"
  [ "$1" = "$2" ] || stage_plain
  [ "$1" = "$2" ] || [ "$2" = plain ] || stage_protected
  none_has_booted_twice
  [ "$scene" = setup ] || skip_notifications # That scene answers for the set-up, the shutdown and the boot of the site.
  begin_watching_headlines
  play "${@:5}"
}

# Plays the scenes of a chain that have no result yet. After a failure, the remaining scenes get a new site.
play_chain() { # NUMBER CHAIN
  local scenes i stage origin directory
  read -ra scenes < <(scenes_of "$2")
  [[ $2 != *@* ]] || site=${2#*@}
  stage=${own_site[${scenes[0]}]:-protected}
  ! is_plain || stage=plain
  origin=$stage
  ! is_among "$site" squash nfs3 || origin=installed # A snapshot of these sites would be used only once.
  # An emulated host needs a whole processor, so its site plays alone.
  exec 6>"$run/processors.lock"
  if [ "${scenes[0]}" = hardware-watchdog ] && ! has_kvm; then flock 6; else flock --shared 6; fi
  for i in "${!scenes[@]}"; do
    [ ! -e "$run/$1.$i.row" ] || continue
    provide_snapshot $origin || return 0
    directory=$run/$1.$i-${scenes[i]}
    say "booting a site for ${scenes[*]:i}${site:+ @$site}"
    logged "$directory" play_site $origin $stage "$1" $i "${scenes[@]:i}" || true
    rm -f "$directory"/{*.raw,kernel,initrd}
  done
}

# --- The run

provide_packages() {
  [ ! -d "$run/packages" ] || return 0
  mkdir -p "$run/packages.new"
  if [ -n "${PACKAGES-}" ]; then
    cp "$PACKAGES"/*.deb "$run/packages.new"
  else
    say "building the packages of commit $(git -C "$here" rev-parse --short HEAD)"
    "$here/../../build/packages" "$run/packages.new"
  fi
  mv "$run/packages.new" "$run/packages"
}

# The machines and the scenes have no way to Debian's archive, so all is fetched before they boot.
provide_machines() {
  say 'fetching Debian, unless an earlier run has'
  "$here/debian.sh" tree trixie-stock >/dev/null
  [ "$MACHINES" != uml ] || "$here/uml/fetch-kernel" >/dev/null
  ! grep -q compare-and-write "$run/chains" || "$here/packages.sh" sid >/dev/null
  ! grep -q linux-guest "$run/chains" || "$here/ledger.sh" kernel >/dev/null
  provide_snapshot installed
}

print_table() { # CHAIN...
  local chain scene n=0 i
  for chain; do
    n=$((n + 1)) i=0
    for scene in $(scenes_of "$chain"); do
      cat "$run/$n.$i.row" 2>/dev/null || printf '%-22s %s\n' "$scene${chain#"${chain%@*}"}" 'NOT PLAYED'
      i=$((i + 1))
    done
  done
}

play_run() { # SITES-AT-A-TIME
  local chains chain earlier n=0 verdict='All scenes hold.' status=0
  mapfile -t chains <"$run/chains"
  read -r MACHINES <"$run/machines"
  snapshots=$LAB/snapshots/$MACHINES-$(digest "$here"/stock/{machines.sh,site.sh,guest.s,watch-disks} "$here"/uml/* <(fstab_line))
  mkdir -p "$snapshots"
  rm -f "$run/snapshot-failed"
  trap 'echo "The run was interrupted. To continue it: $0 --continue $run"; exit 130' INT TERM
  trap 'echo $SECONDS >>"$run/seconds"; for job in $(jobs -pr); do kill -KILL -- "-$job"; done' EXIT
  say "the logs and journals are in $run"
  spawn provide_machines
  provide_packages
  if grep -q upgrade "$run/chains" && [ ! -e "$run/earlier" ]; then
    earlier=$("$here/../../build/previous-packages")
    ln -sfn "$earlier" "$run/earlier"
  fi
  wait $!
  for chain in "${chains[@]}"; do
    while [ "$(jobs -pr | wc -l)" -ge "$1" ]; do wait -n || true; done
    n=$((n + 1))
    spawn play_chain $n "$chain"
  done
  wait
  echo
  print_table "${chains[@]}" | tee "$run/table"
  ! grep -qvE '^[^ ]+ +holds ' "$run/table" || verdict='NOT ALL SCENES HOLD.' status=1
  printf '\n%s That took %d minutes. The logs and journals are in %s.\n' "$verdict" \
    $((($(paste -sd + "$run/seconds") + SECONDS + 59) / 60)) "$run"
  return $status
}
