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
. "$here/runner.sh"
. "$here/stock/machines.sh"
. "$here/stock/site.sh"
. "$here/stock/outcome.sh"
. "$here/selinux/machines.sh"
. "$here/selinux/scenes.sh"

before_scene() { begin_counting; }
after_scene() { judge_denials; }

end_site() {
  local status=$? host
  for host in kvm1 kvm2; do
    is_off $host || on $host 'journalctl --merge --no-pager' >$host.journal || true
  done
  conclude $status "$PWD"
  [ -z "$keep" ] || { say 'the machines stay on'; sleep infinity; }
}

play_site() { # SCENE...
  trap end_site EXIT
  boot_site installed
  prepare_site
  play "$@"
}

main() {
  local snapshot
  case ${1-} in
    --call) "${@:2}"; exit ;;
    --in) enter "$LAB/site" "${@:2}" ;;
    --keep) keep=yes; shift ;;
  esac
  [ $# -ge 2 ] || refuse 64 "$(print_help; echo "The scenes: ${scenes[*]}")"
  policy=$(realpath -m "$1") packages=$(realpath -m "$2")
  shift 2
  [ $# != 0 ] || set -- "${scenes[@]}"
  check_scenes "$@"
  need_root
  [ -d "$policy/etc/selinux/targeted" ] && [ -d "$policy/var/lib/selinux/targeted/active/modules" ] ||
    refuse 66 "$policy has no compiled policy: docs/internals/testing.md says where to get one"
  compgen -G "$packages/leasehold-runtime-*.rpm" >/dev/null || refuse 66 "$packages has no packages: build them with build/packages"
  say 'fetching Debian, unless an earlier run has'
  "$here/debian.sh" tree trixie-selinux >/dev/null
  "$here/uml/fetch-kernel" >/dev/null
  snapshot=$(snapshot_of installed)
  [ -e "$snapshot/made" ] || { new_directory "$snapshot"; isolated "$snapshot" install_labelled_machines; }
  new_directory "$LAB/site"
  isolated "$LAB/site" play_site "$@"
}

main "$@"; exit
