#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Stands in for Ansible's ssh to the hosts of testing/lab/debian.sh in $LAB, which have no network.
#   ssh-for-ansible.sh [OPTION...] HOST COMMAND
set -u
lab=$(dirname "$0")/../debian.sh
no_connection=255
[[ " $* " != *" -O "* ]] || exit $no_connection # There is no master connection to control.
host=${*: -2:1}

# A host that reboots only ends, so this script also plays its firmware.
if ! "$lab" up "$host" 2>/dev/null; then
  echo "$host boots" >>"$LAB/share/diary"
  "$lab" boot "$host" </dev/null >&2
  exit $no_connection
fi
"$lab" in "$host" sh -c "${*: -1}"
code=$?
exit $((code > 128 ? no_connection : code)) # The shutdown has killed the command.
