# SPDX-License-Identifier: Apache-2.0
# A guest that consists of a boot sector. Every 5 s it writes three 16-bit counters to the next sector: its boots, its writes and
# its I/O errors. It reads them only when it boots, so the request that hangs in a fault is always a write.
# It halts between its writes, also while its disk hangs, and obeys the power button.
        .code16
        .ifndef pause; .set pause, 20; .endif                           # The ticks between two writes; as --defsym changes that.
        .set boots, 0x8000; .set writes, boots+2; .set errors, boots+4
        xor %ax, %ax; mov %ax, %ds; mov %ax, %es; mov %ax, %ss; mov $0x7c00, %sp
        cli; movl $tick, 0x1c0
        mov $0x30, %al; out %al, $0x43; out %al, $0x40; out %al, $0x40  # Emulated interrupts are costly: stop the timer of 18 Hz,
        mov $0x0a, %al; out %al, $0x70; mov $0x2e, %al; out %al, $0x71  # and let the real-time clock tick at 4 Hz.
        mov $0x0b, %al; out %al, $0x70; mov $0x42, %al; out %al, $0x71
        mov $0x0c, %al; out %al, $0x70; in $0x71, %al
        mov $0x602, %dx; mov $0x100, %ax; out %ax, %dx                  # Enable the power button.
        mov $0x201, %ax; call disk
        incw boots
write:  incw writes; mov $0x301, %ax; call disk
        jnc 1f; decw writes
1:      call sleep
        mov $0x600, %dx; in %dx, %ax; test $0x100, %ax; jz write
        mov $0x604, %dx; mov $0x2000, %ax; out %ax, %dx                 # The button was pressed: switch off.
        jmp write
disk:   mov $boots, %bx; mov $2, %cx; mov $0x80, %dx; movb $1, busy; int $0x13; movb $0, busy
        jnc 1f; incw errors
1:      ret
sleep:  mov $pause, %cx; sti
1:      hlt; loop 1b; ret
tick:   pusha; mov $0x0c, %al; out %al, $0x70; in $0x71, %al; mov $0x20, %al; out %al, $0xa0; out %al, $0x20
        cmpb $0, %cs:busy; je 1f
        movb $0, %cs:busy; call sleep; cli; movb $1, %cs:busy           # The BIOS would spin while it waits for the disk.
1:      popa; iret
busy:   .byte 0
        .org 510; .word 0xaa55
