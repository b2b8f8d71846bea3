// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.socket.PeerProcess;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;

/** The daemon around a server under test: remembers what was said. */
public final class TestDaemon implements DaemonSide {
  private static final String OPTIONS =
      "use_watchdog=0 high_priority=0 mlock_level=1 quiet_fail=1 debug_renew=0 debug_clients=0"
          + " debug_cmds=0xfffffffffe06ffff renewal_history_size=180 gid=105 uid=102 sh_retries=8"
          + " max_sectors_kb_ignore=0 max_sectors_kb_align=0 max_sectors_kb_num=1024"
          + " max_worker_threads=8 write_init_io_timeout=60 use_aio=1 kill_grace_seconds=40";

  private final LinuxClock clock = new LinuxClock();
  private final List<String> lines = new ArrayList<>();
  private final CountDownLatch ended = new CountDownLatch(1);
  private final Set<Integer> operators = ConcurrentHashMap.newKeySet();

  @Override
  public Map<String, String> options() {
    Map<String, String> options = new LinkedHashMap<>();
    for (String word : OPTIONS.split(" ")) {
      options.put(word.substring(0, word.indexOf('=')), word.substring(word.indexOf('=') + 1));
    }
    return options;
  }

  @Override
  public byte[] log() {
    return "2026-11-22 06:13:38 3593 [23276]: started".getBytes(StandardCharsets.UTF_8);
  }

  @Override
  public synchronized void logLine(System.Logger.Level level, String line) {
    lines.add(level + " " + line);
    notifyAll();
  }

  /** What was said so far. */
  public synchronized List<String> lines() {
    return List.copyOf(lines);
  }

  /** Waits until a line with these words was said. */
  public synchronized String awaitLine(String message) throws InterruptedException {
    while (true) {
      for (String line : lines) {
        if (line.contains(message)) {
          return line;
        }
      }
      wait();
    }
  }

  @Override
  public long monotonicSeconds() {
    return clock.monotonicSeconds();
  }

  @Override
  public boolean isOperator(PeerProcess peer) {
    return DaemonSide.super.isOperator(peer) || operators.contains(peer.uid());
  }

  /** One more. */
  void operator(int uid) {
    operators.add(uid);
  }

  /** All but what does not exist. */
  @Override
  public boolean canRun(List<String> runner, String program) {
    return !program.startsWith("/nowhere/");
  }

  @Override
  public void engineEnded() {
    ended.countDown();
  }

  /** Counted down when a client has ended the engine. */
  public CountDownLatch ended() {
    return ended;
  }
}
