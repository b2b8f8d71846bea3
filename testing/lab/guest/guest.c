/* SPDX-License-Identifier: Apache-2.0
 *
 * The "guest": guest NAME DISK... writes to each disk five records a second, which say who wrote them and when. It
 * begins behind the last record that it finds, with 64 at once: so what a former holder had on its way lies under them.
 * DISK is written past the page cache (O_DIRECT) and synchronously, DISK=cached through the page cache. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#define RECORD 4096

static const char *name;

static double now(void) {
  struct timespec t;
  clock_gettime(CLOCK_REALTIME, &t);
  return t.tv_sec + t.tv_nsec / 1e9;
}

static void *writer(void *argument) {
  char *disk = argument, *mode = strchr(disk, '='), *b;
  if (mode) *mode = 0;
  int f = open(disk, O_RDWR | (mode ? 0 : O_DIRECT | O_SYNC));
  if (f < 0 || posix_memalign((void **)&b, RECORD, RECORD)) {
    printf("%.3f %s cannot be opened: %s\n", now(), disk, strerror(errno));
    exit(1);
  }
  long pos = 0;
  while (pread(f, b, RECORD, pos * RECORD) == RECORD && b[0]) pos++;
  for (long n = 0;; n++) {
    memset(b, 0, RECORD);
    snprintf(b, RECORD, "%s %.3f", name, now());
    if (pwrite(f, b, RECORD, pos * RECORD) == RECORD) pos++;
    else printf("%.3f %s: %s\n", now(), disk, strerror(errno));
    if (n >= 64) usleep(200000);
  }
}

int main(int argc, char **argv) {
  pthread_t thread;
  name = argv[1];
  setvbuf(stdout, 0, _IOLBF, 0);
  for (int i = 2; i < argc; i++) pthread_create(&thread, 0, writer, argv[i]);
  pause();
}
