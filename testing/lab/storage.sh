#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays a refused start, a migration, a power cut and a cut cable on real storage, and judges by the bytes on the disk.
#   storage.sh STORAGE [SCENE...]        STORAGE is rbd, rbd-device, cephfs, gluster, iscsi, drbd or nbd; by default all its scenes
#   storage.sh STORAGE in HOST COMMAND   runs a command on a container of a lab that was kept
#   storage.sh STORAGE end               ends a lab that was kept
#   PACKAGES=DIRECTORY                   has the Debian packages to test; the default is packaging/target/quick
#   LAB=DIRECTORY                        keeps the hosts and the records; labs with different directories can run side by side
#   IO_TIMEOUT=2 FIRE_TIMEOUT=10         replaces the timeouts that the lab has for this storage
#   KEEP=1                               keeps the lab at the end
# Exit code 0: all scenes hold; 1: one does not; 2: one could not be played. Needs root, and what debian.sh needs.
set -u
here=$(cd "$(dirname "$0")" && pwd)
storage=${1-}
LAB=$(realpath -m "${LAB:-$here/target/storage-$storage}")
export LAB

# shellcheck source=testing/lab/storage/play.sh
. "$here/storage/play.sh"
is_among "$storage" rbd rbd-device cephfs gluster iscsi drbd nbd || { print_help; exit 64; }
# The file of the storage comes last, so that it can replace defaults and functions.
# shellcheck source=/dev/null
. "$here/storage/$storage.sh"
io_timeout=${IO_TIMEOUT:-$io_timeout} fire_timeout=${FIRE_TIMEOUT:-$fire_timeout}

shift
[ $# != 0 ] || set -- $scenes
run_lab "$@"
