# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# kill-during-drain.sh LEASEHOLD: kills a cold drain and the daemon as soon as the guest "web" has stopped.
qemu=$(cat /run/libvirt/qemu/web.pid)
$1 drain --cold >/run/drain.out 2>&1 </dev/null &
while [ -d /proc/$qemu ] && [ -d /proc/$! ]; do sleep 0.01; done
kill -KILL "$(cat /run/lab-virtlockd.pid)" $! || { cat /run/drain.out; exit 1; }
