# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# A stand-in for systemctl, which answers from the files of the working directory.
for unit; do :; done
case $* in
  is-system-running) cat system ;;
  *libvirtd*) ;;
  *iscsi*) echo inactive ;;
  show*) cat "$unit.worked" 2>/dev/null || echo 0 ;;
  *is-active*) head -n 1 "$unit" && sed -i 1d "$unit" ;;
  *) printf '%s\n' "$*" ;;
esac
