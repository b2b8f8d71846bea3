# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# add-firmware.sh VARIABLES FIRMWARE GUEST: creates both files, and defines the guest with them.
echo boot order >"$1"; truncate -s 128K "$1"
cp /usr/share/seabios/bios-256k.bin "$2"
virsh dumpxml "$3" | sed "s|</os>|<loader readonly='yes' type='pflash'>$2</loader><nvram>$1</nvram>&|" |
  virsh define /dev/stdin
