# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# The demo's guest. $0 is its name, and $1 its disk. It starts when a line arrives.
read -r _ || exit
for qemu in qemu-system-x86_64 qemu-system-aarch64; do
  command -v $qemu && exec $qemu -name "$0" -machine none -nodefaults -display none -S \
    -drive "if=none,format=raw,file=$1"
done
while :; do echo "$0 was here" >>"$1"; sleep 1; done
