// SPDX-License-Identifier: Apache-2.0
// Preloaded into libvirt and QEMU under user-mode Linux, where reading the clock is an expensive system call. QEMU reads the
// monotonic clock 15 times for each byte that libvirt sends it, so the start of a guest took minutes. With this library
// it gets the same reading again for about a millisecond. Leasehold's own clocks are not touched.
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

#define CYCLES_PER_READING 3000000
#define NANOS_PER_SECOND 1000000000

static _Atomic unsigned long long read_at_cycle, nanos;

int clock_gettime(clockid_t clock, struct timespec *time) {
  if (clock != CLOCK_MONOTONIC) return syscall(SYS_clock_gettime, clock, time);
  unsigned long long latest = nanos;
  if (__rdtsc() - read_at_cycle > CYCLES_PER_READING) {
    syscall(SYS_clock_gettime, clock, time);
    unsigned long long now = time->tv_sec * (unsigned long long)NANOS_PER_SECOND + time->tv_nsec;
    // Another thread may have stored a later reading meanwhile, and the clock must not go back.
    while (latest < now && !__atomic_compare_exchange_n(&nanos, &latest, now, 0, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST)) {}
    read_at_cycle = __rdtsc();
    latest = nanos;
  }
  time->tv_sec = latest / NANOS_PER_SECOND;
  time->tv_nsec = latest % NANOS_PER_SECOND;
  return 0;
}
