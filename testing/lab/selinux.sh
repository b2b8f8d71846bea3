#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays Leasehold on the machines of stock.sh, while SELinux enforces Fedora's policy on both hosts (docs/internals/testing.md).
#   selinux.sh [--keep] POLICY PACKAGES [SCENE...]    plays all scenes, or these. The others need "setup" before them.
#     POLICY     a directory with the compiled policy in etc/selinux/targeted and var/lib/selinux/targeted
#     PACKAGES   a folder with the two .rpm files
#     --keep     leaves the machines on, until you press Ctrl-C
#   selinux.sh --in COMMAND...                        types into the running site: "on kvm1 leasehold status", "play reboot"
#   LAB          a folder with 10 GB free (testing/lab/target/selinux). Remove it when the policy changes.
# Needs root, and the programs that stock.sh needs. The exit code is 0 if all scenes hold.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
LAB=$(realpath -m "${LAB:-$here/target/selinux}")
export LAB MACHINES=uml site='' keep=${keep-} policy=${policy-} packages=${packages-}
. "$here/stock/machines.sh"
. "$here/stock/site.sh"
. "$here/stock/outcome.sh"
. "$here/selinux/machines.sh"
. "$here/selinux/scenes.sh"

refuse() { echo "$2" >&2; exit "$1"; }

# Runs a function in a new directory and in namespaces of its own, so that its machines and its network end with it.
isolated() { # DIRECTORY FUNCTION ARGUMENT...
  rm -rf --one-file-system "$1"
  mkdir -p "$1"
  env -C "$1" setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc \
    "$here/selinux.sh" --call "${@:2}" </dev/null &
  echo $! >"$1/pid"
  wait $!
}

play() { # SCENE...
  local scene began
  for scene; do
    say "the scene $scene begins"
    began=$SECONDS
    begin_counting
    "scene_${scene//-/_}"
    judge_denials
    printf '%-14s holds %5d s\n' "$scene" $((SECONDS - began)) | tee -a table
  done
}

end_site() {
  local status=$? host
  for host in kvm1 kvm2; do
    is_off $host || on $host 'journalctl --merge --no-pager' >$host.journal || true
  done
  echo
  cat table
  if [ $status = 0 ]; then say "All scenes hold. That took $SECONDS s."; else say "A SCENE HAS FAILED. The journals are in $PWD."; fi
  [ -z "$keep" ] || { say 'the machines stay on'; sleep infinity; }
}

play_site() { # SCENE...
  : >table
  trap end_site EXIT
  boot_site installed
  prepare_site
  play "$@"
}

main() {
  local scene
  case ${1-} in
    --call) "${@:2}"; exit ;;
    --in) exec nsenter --target "$(pgrep -P "$(cat "$LAB/site/pid")")" --net --mount --pid --wd "$here/selinux.sh" --call "${@:2}" ;;
    --keep) keep=yes; shift ;;
  esac
  [ $# -ge 2 ] || refuse 64 "$(sed -nE '3,/^set/s/^# ?//p' "$0"; echo "The scenes: ${scenes[*]}")"
  policy=$(realpath -m "$1") packages=$(realpath -m "$2")
  shift 2
  [ $# != 0 ] || set -- "${scenes[@]}"
  for scene; do
    declare -F "scene_${scene//-/_}" >/dev/null || refuse 64 "there is no scene $scene: choose from ${scenes[*]}"
  done
  [ "$(id -u)" = 0 ] || refuse 77 'the lab needs root: use sudo'
  [ -d "$policy/etc/selinux/targeted" ] && [ -d "$policy/var/lib/selinux/targeted/active/modules" ] ||
    refuse 66 "$policy has no compiled policy: docs/internals/testing.md says where to get one"
  compgen -G "$packages/leasehold-runtime-*.rpm" >/dev/null || refuse 66 "$packages has no packages: build them with build/packages"
  say 'fetching Debian, unless an earlier run has'
  "$here/debian.sh" tree trixie-selinux >/dev/null
  "$here/uml/fetch-kernel" >/dev/null
  [ -e "$(snapshot_of installed)/made" ] || isolated "$(snapshot_of installed)" install_labelled_machines
  isolated "$LAB/site" play_site "$@"
}

main "$@"; exit
