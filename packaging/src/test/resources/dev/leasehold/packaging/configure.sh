# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# configure.sh KEY VALUE: changes leasehold.conf, and restarts the daemon if the value is new.
set -e; conf=/etc/leasehold/leasehold.conf; line="$1 = \"$2\""
grep -qxF "$line" $conf && exit
sed -i "/^$1 /d" $conf; echo "$line" >>$conf
systemctl reset-failed leasehold; systemctl restart leasehold
# Wait until the host has joined the lockspace again.
timeout 300 sh -c 'until sanlock client gets | grep -x "s [^ ]* *"; do sleep 0.5; done'
