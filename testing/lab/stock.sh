#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays faults on three whole Debian 13 machines, two hosts and a kernel NFS server, and judges by what the guests write.
#   stock.sh [OPTION...]                  plays the release gate, and prints a table
#   stock.sh [OPTION...] CHAIN...         plays these scenes instead
#   stock.sh [OPTION...] --continue RUN   plays the scenes that the run in this directory has not finished, with its packages
#     --jobs N    N sites at a time (3); three keep two processors busy
#     --keep      leaves the machines on after a chain, until you press Ctrl-C
#   stock.sh --in DIRECTORY COMMAND...    types into a running site: "on kvm1 leasehold status", "cable kvm2 san off"
# A CHAIN is SCENE[+SCENE...][@SITE]. Its scenes share one site, which by default has NFS 4.2. The other sites are
# squash (with root_squash), nfs3 (with nolock), and plain (NFS 4.2, and libvirt without Leasehold).
#   PACKAGES   a folder with the two .deb files; by default they are built from the last commit
#   EARLIER    the same for the previous version; by default they are built from the history
#   MACHINES   uml (user-mode Linux) or qemu; the default is qemu where KVM exists
#   LAB        a folder with 30 GB free, for snapshots and logs (testing/lab/target/stock)
# Needs root. The exit code is 0 if all scenes hold. The scenes, with a star for those of the gate:
set -eu
here=$(cd "$(dirname "$0")" && pwd)
# Some virtual machines have a /dev/kvm without a processor that can virtualize. Debian's kernel does not boot on it.
has_kvm() { grep -qwE 'vmx|svm' /proc/cpuinfo && [ -c /dev/kvm ] && (: <>/dev/kvm) 2>/dev/null; }
LAB=$(realpath -m "${LAB:-$here/target/stock}")
MACHINES=${MACHINES:-$(has_kvm && echo qemu || echo uml)}
export LAB MACHINES keep=${keep-} site=${site-} run=${run-} snapshots=${snapshots-}
. "$here/runner.sh"
. "$here/stock/machines.sh"
. "$here/stock/site.sh"
. "$here/stock/outcome.sh"
. "$here/stock/alarms.sh"
. "$here/stock/headlines.sh"
. "$here/stock/scenes.sh"
. "$here/stock/play.sh"

usage() {
  local name text star
  print_help
  sed -nE 's/^scene_(.*)\(\) \{ # /\1 /p' "$here/stock/scenes.sh" | while read -r name text; do
    if is_among "${name//_/-}" "${gate[@]//[+@]/ }"; then star='*'; else star=' '; fi
    printf '%s %-19s%s\n' "$star" "${name//_/-}" "$text"
  done
  exit 64
}

check_chain() { # CHAIN
  local scene
  [[ $1 =~ ^[a-z-]+(\+[a-z-]+)*(@(squash|nfs3|plain))?$ ]] || refuse 64 "$1 is not SCENE[+SCENE...][@squash|@nfs3|@plain]: see $0 --help"
  for scene in $(scenes_of "$1"); do
    check_scenes "$scene"
    [[ $1 != *@plain ]] || is_among "$scene" "${comparable[@]}" || refuse 64 "$scene needs Leasehold. With @plain, choose from: ${comparable[*]}"
    [[ $1 != *+* || -z ${own_site[$scene]-} ]] || refuse 64 "$scene needs a site of its own: take it out of $1"
    [[ +$1 != *+$scene+* ]] || ! is_among "$scene" "${last_of_chain[@]}" || refuse 64 "$scene changes its site: put it at the end of $1"
  done
}

check_needs() {
  local program
  is_among "$MACHINES" uml qemu || refuse 64 "MACHINES is $MACHINES: use uml or qemu"
  need_root
  for program in debootstrap qemu-system-x86_64 qemu-img ssh mkfs.ext4 gcc make flex bison bc xz cpio mformat ip pgrep git json_pp; do
    command -v $program >/dev/null || refuse 69 "$program is missing: apt-get install debootstrap debian-archive-keyring qemu-system-x86 \
qemu-utils openssh-client e2fsprogs gcc libc6-dev make flex bison bc xz-utils cpio mtools iproute2 procps git perl"
  done
  need_bmc
  [ -z "${PACKAGES-}" ] || compgen -G "$PACKAGES/leasehold_*.deb" >/dev/null ||
    refuse 66 "$PACKAGES has no packages. Build them with build/packages, or leave PACKAGES unset"
}

begin_run() { # CHAIN...
  run=$(mktemp -d "$LAB/$(date +%m%d-%H%M).XXX")
  chmod 755 "$run"
  printf '%s\n' "$@" >"$run/chains"
  echo "$MACHINES" >"$run/machines"
  echo 0 >"$run/seconds"
}

main() {
  local jobs=3 continued='' chain
  while [[ ${1-} = -* ]]; do
    case $1 in
      --continue) [ -n "${2-}" ] || usage; continued=$2; shift ;;
      --keep) keep=yes ;;
      --jobs) [[ ${2-} =~ ^[1-9][0-9]*$ ]] || usage; jobs=$2; shift ;;
      --in) enter "${@:2}" ;;
      --call) "${@:2}"; exit ;;
      *) usage ;;
    esac
    shift
  done
  [ $# = 0 ] || [ -z "$continued" ] || usage
  [ $# != 0 ] || set -- "${gate[@]}"
  for chain; do check_chain "$chain"; done
  check_needs
  mkdir -p "$LAB"
  if [ -n "$continued" ]; then run=$(realpath -m "$continued"); else begin_run "$@"; fi
  [ -e "$run/chains" ] || refuse 66 "$run is not the directory of a run: name the one that the run has printed in its first line"
  LAB=${run%/*}
  exec 7>"$run/lock"
  flock --wait 5 7 || refuse 75 "the run $run is still playing"
  play_run "$jobs"
}

main "$@"; exit
