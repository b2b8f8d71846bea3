# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Plays the scenes of every lab: of month.sh, fencing.sh and storage.sh on containers, and of stock.sh and selinux.sh on whole machines.
# The scene "power-cut" is the function scene_power_cut. It holds if it returns, and fails if it ends the script.
# A lab defines "announce TEXT", which prints a line of progress.

refuse() { echo "$2" >&2; exit "$1"; } # EXIT-CODE MESSAGE
print_help() { sed -nE '3,/^set/s/^# ?//p' "$0"; } # the comment at the top of the lab's script
need_root() { [ "$(id -u)" = 0 ] || refuse 77 'the lab needs root: use sudo'; }
need_bmc() { /usr/bin/python3 -c 'import pyghmi' 2>/dev/null || refuse 69 'the simulated BMC is missing: apt-get install python3-pyghmi'; }
is_among() { [[ " ${*:2} " = *" $1 "* ]]; } # WORD WORDS...

eventually() { # SECONDS COMMAND...: repeats the command every $poll seconds, and returns whether it has succeeded in time
  local end=$((SECONDS + $1))
  until "${@:2}"; do
    [ $SECONDS -lt $end ] || return 1
    sleep "${poll:-1}"
  done
}

check_scenes() { # SCENE...
  local scene
  for scene; do declare -F "scene_${scene//-/_}" >/dev/null || refuse 64 "there is no scene $scene: see $0 --help"; done
}

# A lab replaces these two, to prepare each scene and to check what must be true after each.
before_scene() { :; }
after_scene() { :; }

scene='' began=0 rows=()

play() { # SCENE...
  for scene; do
    before_scene
    announce "the scene $scene begins"
    began=$SECONDS
    "scene_${scene//-/_}"
    after_scene
    end_scene holds
  done
  scene=''
}

format_row() { printf '%-22s %-7s %5d s%s\n' "$1" "$2" $((SECONDS - began)) "${3:+  $3}"; } # NAME RESULT [NOTES]
end_scene() { rows+=("$(format_row "$scene" "$1")"); announce "${rows[-1]}"; } # RESULT

# Prints the table of results, for the trap at the exit of a lab. A failure between scenes counts for the set-up.
conclude() { # EXIT-CODE DIRECTORY-OF-THE-RECORDS
  local verdict='All scenes hold.'
  if [ "$1" != 0 ]; then
    scene=${scene:-set-up} end_scene FAILS
    verdict='NOT ALL SCENES HOLD.'
  elif [ -n "$scene" ]; then
    verdict="The lab has stopped in the scene $scene."
  fi
  printf '%s\n' '' "${rows[@]}" '' "$verdict That took $SECONDS s. The records are in $2."
}
