// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.writes.KeptFiles;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Has systemd keep the daemon's NFS files open during an outage and across a restart. The last
 * close of such a file waits for its server. So a daemon could otherwise not exit before the server
 * is back, and no successor could start (docs/spec/late-writes.md 8). Thread-safe.
 */
public final class OutageFiles implements LeaseListener {
  private static final String ENTRANCE = "files-entrance";
  private static final String EXIT = "files-exit";

  private final KeptSockets systemd;
  private final LeaseManager manager;
  private final KeptFiles files;

  /**
   * The lockspaces whose storage may not answer: they were prolonged or resumed, and have not been
   * renewed since.
   */
  private final Set<Name> away = ConcurrentHashMap.newKeySet();

  /** Whether the socket has the files of this process. */
  private final AtomicBoolean hasOwn = new AtomicBoolean();

  private volatile boolean isExiting;

  /** Takes over the files that systemd has kept for the previous daemon, and follows an engine. */
  public OutageFiles(KeptSockets systemd, LeaseManager manager) throws IOException {
    this.systemd = systemd;
    this.manager = manager;
    Optional<Integer> entrance = systemd.inheritedDescriptors().take(ENTRANCE);
    Optional<Integer> exit = systemd.inheritedDescriptors().take(EXIT);
    this.files =
        entrance.isPresent() && exit.isPresent()
            ? new KeptFiles(entrance.get(), exit.get())
            : KeptFiles.create();
    manager.addListener(this);
    manager.lockspaces().all().forEach(space -> away.add(space.spec().name()));
    if (away.isEmpty()) {
      Threads.start("leasehold-outage-files", this::release);
    }
  }

  /**
   * Keeps the files until the next daemon has reached its storage. This never waits for a server.
   */
  public void keepForSuccessor() {
    isExiting = true;
    if (!manager.lockspaces().all().isEmpty()) {
      keep();
    }
  }

  @Override
  public void prolonged(Name lockspace) {
    boolean isFirst = !hasOwn.getAndSet(true);
    if (away.add(lockspace) || isFirst) {
      Threads.start("leasehold-outage-files", this::keep);
    }
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    gone(lockspace);
  }

  @Override
  public void gone(Name lockspace) {
    if (away.remove(lockspace) && away.isEmpty()) {
      Threads.start("leasehold-outage-files", this::release);
    }
  }

  private void keep() {
    try {
      // systemd ignores a descriptor that it has already. It drops a socket unless it has both
      // ends.
      systemd.service().keep(ENTRANCE, files.entrance());
      systemd.service().keep(EXIT, files.descriptor());
      files.keepOwn();
    } catch (IOException e) {
      systemd
          .warning()
          .accept(
              "if this daemon ends while its storage hangs, the next one may come too late: "
                  + FailureMessages.describe(e));
    }
  }

  /** Closes the kept files, which may hang. */
  private void release() {
    if (!isExiting) {
      files.release();
      hasOwn.set(false);
    }
  }
}
