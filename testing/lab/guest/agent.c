/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs commands that lab.sh leaves in a folder of the outer machine (mounted here with hostfs): N.cmd is
 * run by sh, its output goes to N.out, its exit code to N.rc. Needs no network, so a host that is cut off
 * can still be asked. */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void child(const char *dir, const char *id) {
  char cmd[512], out[512], rc[512], tmp[512];
  snprintf(cmd, sizeof cmd, "%s/%s.run", dir, id);
  snprintf(out, sizeof out, "%s/%s.out", dir, id);
  snprintf(rc, sizeof rc, "%s/%s.rc", dir, id);
  snprintf(tmp, sizeof tmp, "%s/%s.rctmp", dir, id);
  signal(SIGCHLD, SIG_DFL);
  pid_t p = fork();
  if (p == 0) {
    setsid();
    int o = open(out, O_WRONLY | O_CREAT | O_TRUNC, 0644), n = open("/dev/null", O_RDONLY);
    dup2(n, 0); dup2(o, 1); dup2(o, 2);
    if (o > 2) close(o);
    if (n > 2) close(n);
    execl("/bin/bash", "bash", cmd, (char *)0);
    _exit(127);
  }
  int s = 0;
  waitpid(p, &s, 0);
  FILE *f = fopen(tmp, "w");
  if (f) { fprintf(f, "%d\n", WIFEXITED(s) ? WEXITSTATUS(s) : 128 + WTERMSIG(s)); fclose(f); rename(tmp, rc); }
  _exit(0);
}

int main(int argc, char **argv) {
  const char *dir = argv[1];
  signal(SIGCHLD, SIG_IGN);
  for (;;) {
    DIR *d = opendir(dir);
    struct dirent *e;
    while (d && (e = readdir(d))) {
      char *dot = strrchr(e->d_name, '.');
      if (!dot || strcmp(dot, ".cmd")) continue;
      char from[512], to[512], id[200];
      snprintf(id, sizeof id, "%.*s", (int)(dot - e->d_name), e->d_name);
      snprintf(from, sizeof from, "%s/%s.cmd", dir, id);
      snprintf(to, sizeof to, "%s/%s.run", dir, id);
      if (rename(from, to)) continue;
      if (fork() == 0) child(dir, id);
    }
    if (d) closedir(d);
    usleep(50000);
  }
}
