/* SPDX-License-Identifier: Apache-2.0
 *
 * The guest of guest.s as a UEFI application. It adds two counters that show whether its firmware state has survived a
 * failover: its boots as a UEFI variable counts them, and the resets that its TPM has counted.
 * It has no static data, so that it needs neither relocations nor a UEFI toolchain.
 */
#include <stdint.h>

typedef uint64_t __attribute__((ms_abi)) (*service)(uintptr_t, ...);
#define CALL(table, index, first, ...) ((service)(table)[index])((uintptr_t)(first), __VA_ARGS__)

/* The positions of pointers in the tables of the UEFI specification. */
enum { RUNTIME_SERVICES = 11, BOOT_SERVICES = 12 };
enum { CREATE_EVENT = 10, SET_TIMER = 11, WAIT_FOR_EVENT = 12, HANDLE_PROTOCOL = 19, SET_WATCHDOG = 32, LOCATE_PROTOCOL = 40 };
enum { GET_VARIABLE = 9, SET_VARIABLE = 11 };
enum { DEVICE_HANDLE = 3, MEDIA = 1, READ_BLOCKS = 3, WRITE_BLOCKS = 4, FLUSH_BLOCKS = 5, SUBMIT_COMMAND = 3 };

enum { BOOTS, WRITES, ERRORS, UEFI_BOOTS, TPM_RESETS };

__attribute__((ms_abi)) void start(void *self, void **system) {
  uint64_t loaded_image_guid[] = {0x11d295625b1b31a1, 0x3b7269c9a0003f8e};
  uint64_t block_io_guid[] = {0x11d26459964e5b21, 0x3b7269c9a000398e};
  uint64_t tcg2_guid[] = {0x42be7455607f766c, 0x0f72b26dd7e40b93};
  uint64_t own_guid[] = {1, 2};
  void **boot = system[BOOT_SERVICES], **runtime = system[RUNTIME_SERVICES], **image, **disk, **tpm, *timer;
  uint16_t counters[256], name[] = {'B', 0};
  uint64_t size = 2, index;

  CALL(boot, SET_WATCHDOG, 0, 0L, 0L, 0L);
  CALL(boot, HANDLE_PROTOCOL, self, loaded_image_guid, &image);
  CALL(boot, HANDLE_PROTOCOL, image[DEVICE_HANDLE], block_io_guid, &disk);
  uint32_t media = *(uint32_t *)disk[MEDIA];
  CALL(disk, READ_BLOCKS, disk, media, 1L, sizeof counters, counters);
  counters[BOOTS]++;

  counters[UEFI_BOOTS] = 0;
  CALL(runtime, GET_VARIABLE, name, own_guid, 0L, &size, &counters[UEFI_BOOTS]);
  counters[UEFI_BOOTS]++;
  CALL(runtime, SET_VARIABLE, name, own_guid, 7 /* non-volatile */, size, &counters[UEFI_BOOTS]);

  uint8_t read_clock[] = {0x80, 1, 0, 0, 0, 10, 0, 0, 1, 0x81}, answer[64];
  counters[TPM_RESETS] = 0;
  if (!CALL(boot, LOCATE_PROTOCOL, tcg2_guid, 0L, &tpm) &&
      !CALL(tpm, SUBMIT_COMMAND, tpm, sizeof read_clock, read_clock, sizeof answer, answer))
    counters[TPM_RESETS] = answer[29]; /* the lowest byte of resetCount */

  CALL(boot, CREATE_EVENT, 0x80000000 /* a timer */, 0L, 0L, 0L, &timer);
  CALL(boot, SET_TIMER, timer, 1 /* periodic */, 50000000L /* 5 s */);
  for (;;) {
    counters[WRITES]++;
    if (CALL(disk, WRITE_BLOCKS, disk, media, 1L, sizeof counters, counters) || CALL(disk, FLUSH_BLOCKS, disk, 0))
      counters[ERRORS]++;
    CALL(boot, WAIT_FOR_EVENT, 1, &timer, &index);
  }
}
