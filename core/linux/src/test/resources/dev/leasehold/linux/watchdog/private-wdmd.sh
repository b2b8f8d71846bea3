# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# private-wdmd.sh LIBRARY LOG: runs wdmd with a fake device. It needs a mount namespace of its own.
mount -t tmpfs none /run || exit 1
mount -t tmpfs none /dev/shm || exit 1
mkdir /run/wdmd && cp -a /dev/null /run/watchdog || exit 1
exec env LD_PRELOAD="$1" WD_LOG="$2" wdmd -D -w /run/watchdog
