#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# A Linux guest that appends records to a file on ext4, and acknowledges each on its serial console after the fsync (ledger/init.c).
#   ledger.sh kernel                   unpacks the current cloud kernel of Debian 13 into $TREES, once; prints where it is
#   ledger.sh make PREFIX              writes PREFIX.kernel, PREFIX.initrd, and the qcow2 image PREFIX.img
#   ledger.sh options                  prints the command line of the kernel. The guest needs 128 MiB, and the image as a virtio disk
#   ledger.sh count CONSOLE...         prints how many records the guest has acknowledged in these logs of its console
#   ledger.sh audit IMAGE CONSOLE...   checks a copy of the image, to which no guest may write meanwhile
# The audit prints a summary, and a line that begins with "FAILED" for each finding. Its exit code is 1 if it has found something.
# Needs gcc, cpio, xz, e2fsprogs, qemu-img and, for the kernel, the Debian archive.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin

usage() { sed -nE '3,/^set/s/^# ?//p' "$0"; exit 64; }

# The package is only unpacked, so this machine's own boot is not touched.
kernel() { "$here/packages.sh" trixie "${TREES:-${XDG_CACHE_HOME:-$HOME/.cache}/leasehold}/linux-trixie" linux-image-cloud-amd64; }

make_guest() { # PREFIX
  local debian module file
  debian=$(kernel)
  mkdir -p "$work"/initrd/{dev,data,modules}
  gcc -O1 -static -o "$work/initrd/init" "$here/ledger/init.c"
  # Some of these drivers are built into the kernel, and have no file.
  for module in virtio virtio_ring virtio_pci{,_legacy_dev,_modern_dev} virtio_blk crc16 crc32c_generic mbcache jbd2 ext4; do
    file=$(find "$debian/usr/lib/modules" -name "$module.ko.xz")
    [ -z "$file" ] || xz -dc "$file" >"$work/initrd/modules/$module"
  done
  (cd "$work/initrd" && find . | cpio --quiet -o -H newc -R 0:0) >"$1.initrd"
  cp "$debian"/boot/vmlinuz-* "$1.kernel"
  mkfs.ext4 -q -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 "$work/raw" 64M >/dev/null
  qemu-img convert -f raw -O qcow2 "$work/raw" "$1.img"
}

# A host on which the guest has not run has no log.
console_lines() { local log; for log; do [ ! -e "$log" ] || { tr -d '\r' <"$log"; echo; }; done; } # CONSOLE...

# The pattern leaves out a line that a migration or a power cut has cut in two.
acknowledged() { console_lines "$@" | sed -nE 's/^ACK ([0-9]+ [0-9]+ [0-9a-f]{16})$/\1/p'; } # CONSOLE...

finding() { echo "FAILED: $1"; head -n 10 "$2" | sed 's/^/    /'; status=1; } # WHAT FILE-WITH-EVIDENCE

audit() { # IMAGE CONSOLE...
  local status=0 checked=0 file
  cp "$1" "$work/image"
  acknowledged "${@:2}" | sort >"$work/acknowledged"
  console_lines "${@:2}" | sed -nE '/ERROR |I\/O error|EXT4-fs error|Kernel panic/p' >"$work/errors"
  cd "$work"
  echo "$(wc -l <acknowledged) records acknowledged in $(cut -d ' ' -f 1 acknowledged | uniq | wc -l) boots"
  [ -s acknowledged ] || finding 'the guest has acknowledged nothing' /dev/null
  [ ! -s errors ] || finding 'the guest has seen errors' errors
  cut -d ' ' -f 1,2 acknowledged | uniq -d >twice
  [ ! -s twice ] || finding 'two QEMUs have acknowledged the same numbers' twice

  # The exit code 3 means leaked clusters, which a power cut may leave, and which only waste space.
  qemu-img check -f qcow2 image >log 2>&1 || checked=$?
  [[ $checked = [03] ]] || finding 'qemu-img check finds the image damaged' log
  qemu-img convert -f qcow2 -O raw image raw
  # The journal is replayed as at a boot. Nothing else is repaired.
  { e2fsck -p -E journal_only raw && e2fsck -fn raw; } >log 2>&1 || finding 'e2fsck finds the file system damaged' log

  for file in $(cut -d ' ' -f 1 acknowledged | uniq); do debugfs -R "cat /ledger.$file" raw 2>/dev/null || true; done |
    tr -d '\0' | sed 's/ *$//' | sort | comm -13 - acknowledged >lost
  [ ! -s lost ] || finding "$(wc -l <lost) acknowledged records are lost" lost
  return $status
}

make_work() { work=$(mktemp -d); trap 'rm -rf "$work"' EXIT; }

case ${1-}:$# in
  kernel:1) kernel ;;
  make:2) make_work; make_guest "$2" ;;
  # An emulated processor on a busy machine would fail the check of the timer. The other options shorten the boot.
  options:1) echo console=ttyS0 loglevel=4 no_timer_check mitigations=off cryptomgr.notests ;;
  count:*) acknowledged "${@:2}" | wc -l ;;
  audit:[12]) usage ;;
  audit:*) make_work; audit "${@:2}" ;;
  *) usage ;;
esac
