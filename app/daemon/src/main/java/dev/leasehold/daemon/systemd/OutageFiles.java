// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.daemon.log.WhyNot;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.writes.KeptFiles;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * Lets the daemon's guard keep the daemon's NFS files open during an outage. Otherwise a daemon
 * that is killed could not exit before the server is back, so no other daemon could start, and the
 * guests of all hosts would be stopped because this host would no longer promise to wait for them
 * (docs/internals/outage-design.md). Thread-safe.
 */
public final class OutageFiles implements LeaseListener {
  private final KeptFiles files;
  private final Consumer<String> warning;

  /** The lockspaces whose leases were prolonged by promises since their last renewal. */
  private final Set<Name> away = ConcurrentHashMap.newKeySet();

  /**
   * @param files keeps files open by passing them to a socket that the guard has inherited
   */
  public OutageFiles(KeptFiles files, Consumer<String> warning) {
    this.files = files;
    this.warning = warning;
  }

  @Override
  public void prolonged(Name lockspace) {
    if (away.add(lockspace)) {
      Threads.start("leasehold-outage-files", this::update);
    }
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    gone(lockspace);
  }

  @Override
  public void gone(Name lockspace) {
    if (away.remove(lockspace) && away.isEmpty()) {
      Threads.start("leasehold-outage-files", this::update);
    }
  }

  /**
   * Updates the kept files. This runs on a thread of its own, because the last close of a file may
   * hang.
   */
  private synchronized void update() {
    try {
      if (away.isEmpty()) {
        files.release();
      } else {
        files.keepOwn();
      }
    } catch (IOException e) {
      warning.accept(
          "if this daemon is killed during the outage, the next one may come too late: "
              + WhyNot.words(e));
    }
  }
}
