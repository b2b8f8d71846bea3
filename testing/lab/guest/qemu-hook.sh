#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# A hook of libvirt. With one processor under user-mode Linux, the monitor thread of a new QEMU spins while it waits for the main
# thread, and a start takes minutes. So that thread gets the lowest priority.
[ "$2" = start ] || exit 0
for _ in $(seq 60); do
  sleep 1
  read -r pid < "/run/libvirt/qemu/$1.pid"
  for task in "/proc/$pid/task/"*; do
    read -r name < "$task/comm" && [[ $name = 'IO mon'* ]] && exec chrt --idle --pid 0 "${task##*/}"
  done
done </dev/null >/dev/null 2>&1 &
