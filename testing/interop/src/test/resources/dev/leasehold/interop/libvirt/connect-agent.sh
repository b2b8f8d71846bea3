# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# connect-agent.sh GUEST: opens port 1 of a booted guest's virtio-serial device, as its guest agent would.
# The guest has no driver, so this sends the message VIRTIO_CONSOLE_PORT_OPEN for it (virtio 1.2, 4.1.4.10 and 5.3.6.2).
set -e; guest=$1
hmp() { virsh qemu-monitor-command "$guest" --hmp "$*" | tr -d '\r'; }
io=$(hmp info pci | sed -n '/1af4:1003/,/BAR0/s/.*I.O at \(0x[0-9a-f]*\).*/\1/p')
slot=$(hmp info pci | grep -B 1 1af4:1003 | sed -n 's/.*, device *\([0-9]*\),.*/\1/p')
queue=$(hmp gpa2hva 0x200000 | sed -n 's/.* is //p')
poke() { dd of="/proc/$(cat "/run/libvirt/qemu/$guest.pid")/mem" bs=1 seek=$((queue + $1)) conv=notrunc status=none; }
printf '\0\10\40\0\0\0\0\0\10\0\0\0\0\0\0\0' | poke 0 # The first descriptor names 8 bytes at 0x200800.
printf '\0\0\1\0\0\0' | poke 512                      # That descriptor is available.
printf '\1\0\0\0\6\0\1\0' | poke 2048                 # Port 1 is open.
hmp o /w 0xcf8 $((0x80000004 + slot * 2048)); hmp o /h 0xcfc 7 # The device may read memory.
hmp o /w $((io + 4)) 2     # The driver knows several ports.
hmp o /h $((io + 14)) 3    # It selects the queue for its control messages,
hmp o /w $((io + 8)) 0x200 # names the page of that queue,
hmp o /b $((io + 18)) 7    # is ready,
hmp o /h $((io + 16)) 3    # and notifies the device.
