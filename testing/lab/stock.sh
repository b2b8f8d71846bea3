#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays faults on three whole Debian 13 machines, two hosts and a kernel NFS server, and judges by what the guests write.
#   stock.sh [OPTION...] [SCENE[@SHARE]...]    plays these scenes, or all that a release needs, and prints a table
#     --plain     with plain libvirt, for comparison
#     --jobs N    N scenes at a time; each needs two idle processors and 6 GB of memory
#     --keep      leaves the machines on after the scene, until you press Ctrl-C
#   stock.sh --in DIRECTORY COMMAND...         types into a running scene: "on kvm1 leasehold status", "cable kvm2 san off"
# SHARE is nfs4 (NFS 4.2, the default), squash (the same with root_squash) or nfs3 (with nolock).
# PACKAGES is the folder with the two .deb files (packaging/target/quick), and LAB one with 30 GB free (testing/lab/target/stock).
# Needs root, but no KVM. The exit code is 0 if all scenes hold. The scenes:
set -eu
here=$(cd "$(dirname "$0")" && pwd)
LAB=$(realpath -m "${LAB:-$here/target/stock}")
PACKAGES=$(realpath -m "${PACKAGES:-$here/../../packaging/target/quick}")
export LAB PACKAGES plain=${plain-} keep=${keep-} share=${share-}
. "$here/stock/machines.sh"
. "$here/stock/site.sh"
. "$here/stock/outcome.sh"
. "$here/stock/scenes.sh"

refuse() { echo "$2" >&2; exit "$1"; }

usage() {
  sed -nE '3,/^set/s/^# ?//p' "$0"
  sed -nE 's/^scene_(.*)\(\) \{ # /\1 /p' "$here/stock/scenes.sh" | while read -r name text; do printf '  %-18s%s\n' "${name//_/-}" "$text"; done
  exit 64
}

check_needs() {
  local program
  [ "$(id -u)" = 0 ] || refuse 77 'the lab needs root: use sudo'
  for program in debootstrap qemu-system-x86_64 qemu-img ssh mkfs.ext4 gcc mformat ip; do
    command -v $program >/dev/null ||
      refuse 69 "$program is missing: apt-get install debootstrap qemu-system-x86 qemu-utils openssh-client e2fsprogs gcc mtools iproute2"
  done
  is_plain || compgen -G "$PACKAGES/leasehold_*.deb" >/dev/null ||
    refuse 66 "$PACKAGES has no packages. Build them: ./mvnw -Dquick -pl packaging -am package"
}

# Runs a function in a new directory and in namespaces of its own, so that its machines and its network end with it.
isolated() { # DIRECTORY FUNCTION ARGUMENT...
  rm -rf --one-file-system "$1"
  mkdir -p "$1"
  env -C "$1" setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc \
    "$here/stock.sh" --call "${@:2}" </dev/null >"$1/log" 2>&1 &
  echo $! >"$1/pid"
  wait $!
}

# Makes the snapshot of a stage unless it exists, and prints its directory.
snapshot() { # booted|plain|protected
  local directory=$LAB/snapshots/$1 former=
  case $1 in
    plain) directory+=-$share former=booted ;;
    protected) directory+=-$share-$(cat "$PACKAGES"/*.deb | sha256sum | head -c 8) former=plain ;;
  esac
  [ -z "$former" ] || former=$(snapshot $former) || return
  {
    flock 9
    if [ ! -e "$directory/made" ]; then
      say "making the snapshot $directory, which takes some minutes" >&2
      if ! isolated "$directory" make_stage "$1" "$former"; then
        cat "$directory/log" >>"$directory.failures" # The next scene tries again, and empties the directory.
        echo "That has failed: see $directory.failures" >&2
        return 1
      fi
    fi
  } 9>"$directory.lock"
  echo "$directory"
}

make_stage() { # STAGE FORMER-SNAPSHOT
  make_network
  [ -z "$2" ] || load_machines "$2"
  "stage_$1"
  on_both sync
  save_machines
  : >made
}

act() { # FUNCTION SNAPSHOT
  set -E
  trap 'note "a command has failed in ${FUNCNAME[*]:0:2}"' ERR
  trap keep_journals EXIT
  make_network
  load_machines "$2"
  [[ $2 != */booted ]] || guests=()
  all_write
  "$1"
  judge
}

keep_journals() {
  local host
  for host in kvm1 kvm2; do on $host 'timeout 60 journalctl --merge --no-pager' >$host.journal || true; done
  [ -z "$keep" ] || { say 'the scene is over, and the machines stay on'; sleep infinity; }
}

function_of() { local name=${1%@*}; echo "scene_${name//-/_}"; } # SCENE[@SHARE]

play() { # SCENE[@SHARE] DIRECTORY: writes the scene's row of the table to DIRECTORY.row
  local stage=protected result=holds origin from
  share=nfs4
  [[ $1 != *@* ]] || share=${1#*@}
  if is_plain || [ "${1%@*}" = upgrade ]; then stage=plain; fi
  [[ " ${without_site[*]} " != *" ${1%@*} "* ]] || stage=booted
  origin=$(snapshot $stage) || { printf '%-26s%s\n' "$1" 'FAILS  its snapshot could not be made' >"$2.row"; return; }
  from=$SECONDS
  say "playing $1 in $2"
  isolated "$2" act "$(function_of "$1")" "$origin" || result=FAILS
  rm -f "$2"/*.{qcow2,raw}
  printf '%-26s%s %5d s  %s\n' "$1" $result $((SECONDS - from)) "$(sed -z 's/\n$//; s/\n/; /g' "$2/notes")" | tee "$2.row"
}

main() {
  local jobs=1 scene results n=0
  while [[ ${1-} = -* ]]; do
    case $1 in
      --plain) plain=yes ;;
      --keep) keep=yes ;;
      --jobs) [[ ${2-} =~ ^[1-9][0-9]*$ ]] || usage; jobs=$2; shift ;;
      --in) exec nsenter --target "$(pgrep -P "$(cat "$2/pid")")" --net --mount --pid --wd "$here/stock.sh" --call "${@:3}" ;;
      --call) "${@:2}"; exit ;;
      *) usage ;;
    esac
    shift
  done
  if [ $# = 0 ] && is_plain; then set -- "${comparable[@]}"; elif [ $# = 0 ]; then set -- "${release[@]}"; fi
  for scene; do
    declare -F "$(function_of "$scene")" >/dev/null || refuse 64 "there is no scene ${scene%@*}: see $0 --help"
    [[ $scene =~ ^[^@]*(@(nfs4|squash|nfs3))?$ ]] || refuse 64 "there is no share ${scene#*@}: use nfs4, squash or nfs3"
    ! is_plain || [[ " ${comparable[*]} " = *" ${scene%@*} "* ]] || refuse 64 "$scene needs Leasehold. With --plain, choose from: ${comparable[*]}"
  done
  check_needs
  say 'fetching Debian, unless an earlier run has' # The machines and the scenes have no way to the archive.
  "$here/debian.sh" tree trixie-stock >/dev/null
  [[ $* != *compare-and-write* ]] || "$here/packages.sh" sid >/dev/null
  mkdir -p "$LAB/snapshots"
  results=$(mktemp -d "$LAB/$(date +%m%d-%H%M).XXX")
  trap 'jobs -p | xargs -r kill 2>/dev/null' EXIT
  for scene; do
    [ $((++n)) -le "$jobs" ] || wait -n
    play "$scene" "$results/$(printf %02d $n)-$scene" &
  done
  wait
  printf '\nThe results, with logs and journals in %s:\n' "$results"
  cat "$results"/*.row
  ! grep -q FAILS "$results"/*.row
}

main "$@"; exit
