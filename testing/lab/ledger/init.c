/* SPDX-License-Identifier: Apache-2.0
 *
 * Process 1 of the Linux guest of ledger.sh. At each boot it creates a file on ext4, and appends up to five records a second.
 * After the fsync of a record it prints "ACK BOOT NUMBER STAMP" on the console, as a database would answer its client.
 * The stamp differs between two QEMUs that continue from the same memory state.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { RECORD_BYTES = 512, RECORDS_PER_CHECKPOINT = 10 };

static int console;

/* The first error ends the acknowledgements. It is repeated, because a migration may cut a line of the console in two. */
static void require(int has_succeeded, const char *what) {
  if (has_succeeded) return;
  for (const char *why = strerror(errno);; sleep(1)) dprintf(console, "ERROR %s: %s\n", what, why);
}

/* Some headers of the C library for mount() conflict with linux/fs.h. */
static int mount(const char *device, const char *directory, const char *type, const char *options) {
  return (int)syscall(SYS_mount, device, directory, type, 0, options);
}

/* A module is refused until those that it needs are loaded, so all are tried until no further one loads. */
static void load_modules(void) {
  for (int has_loaded = 1; has_loaded;) {
    has_loaded = 0;
    DIR *modules = opendir("/modules");
    for (struct dirent *entry; (entry = readdir(modules));) {
      if (entry->d_name[0] == '.' || syscall(SYS_finit_module, openat(dirfd(modules), entry->d_name, O_RDONLY), "", 0)) continue;
      unlinkat(dirfd(modules), entry->d_name, 0);
      has_loaded = 1;
    }
  }
}

int main(void) {
  mount("dev", "/dev", "devtmpfs", "");
  console = open("/dev/console", O_WRONLY);
  load_modules();
  require(!mount("/dev/vda", "/data", "ext4", "errors=remount-ro"), "mount");
  long boot = time(NULL);
  char name[32], record[64], line[RECORD_BYTES + 1];
  sprintf(name, "ledger.%ld", boot);
  int directory = open("/data", O_RDONLY);
  int file = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_APPEND, 0644);
  require(file >= 0 && !fsync(directory), "create");
  for (long number = 1;; number++) {
    sprintf(record, "%ld %ld %016llx", boot, number, __builtin_ia32_rdtsc());
    sprintf(line, "%-*s\n", RECORD_BYTES - 1, record);
    require(write(file, line, RECORD_BYTES) == RECORD_BYTES && !fsync(file), "write");
    dprintf(console, "ACK %s\n", record);
    /* A freeze writes the journal back. Without that, a replay of the journal would cover up most damage before e2fsck could see it. */
    if (number % RECORDS_PER_CHECKPOINT == 0) require(!ioctl(directory, FIFREEZE, 0) && !ioctl(directory, FITHAW, 0), "freeze");
    usleep(200000);
  }
}
