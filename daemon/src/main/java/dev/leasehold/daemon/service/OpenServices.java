// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.service;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.events.ProblemRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;

/** The open services of a daemon. Thread-safe. */
public final class OpenServices implements AutoCloseable {
  private static final Duration RETRY_DELAY = Duration.ofSeconds(5);

  private final List<Service> open = new CopyOnWriteArrayList<>();
  private volatile boolean isClosed;

  /** Creates an empty set of services. */
  public OpenServices() {}

  /** Starts one service after the other, and adds each to the open services. */
  @FunctionalInterface
  public interface Starter {
    /**
     * Starts a service. While holders or the watchdog need renewals, a service that fails is
     * reported and tried again, and does not keep the daemon from starting.
     *
     * @param factory is called for each try, because a service that has failed is closed
     * @throws IOException if a needed service cannot start, and nothing needs renewals
     */
    void start(Supplier<Service> factory) throws IOException;
  }

  /** Returns the starter for a daemon whose engine runs. */
  public Starter starter(DaemonContext context, ProblemRegistry problems) {
    // The holders are not known while the storage hangs.
    boolean mustRenew =
        context.watchdog().armed() > 0
            || !context.recovery().isDecided()
            || !context.resources().holdersOf(_ -> true).isEmpty();
    return factory -> {
      Service made = factory.get();
      try {
        startOne(made, context);
      } catch (IOException e) {
        if (!mustRenew && made.isNeeded()) {
          throw e;
        }
        String name = made.name();
        problems.begin(
            name,
            ProblemKind.SERVICE_UNAVAILABLE
                .problem()
                .with(Field.SERVICE, name)
                .because(FailureMessages.describe(e)));
        context.tasks().start("service " + name, () -> startLater(factory, context, problems));
      }
    };
  }

  private void startOne(Service made, DaemonContext context) throws IOException {
    open.add(made);
    try {
      made.start();
    } catch (IOException e) {
      open.remove(made);
      made.close();
      throw e;
    }
    context.log().debug("the service " + made.name() + " has started");
  }

  private void startLater(
      Supplier<Service> factory, DaemonContext context, ProblemRegistry problems) {
    while (!isClosed) {
      context.tasks().sleep(RETRY_DELAY);
      Service made = factory.get();
      try {
        startOne(made, context);
        problems.over(made.name());
        return;
      } catch (IOException e) {
        // The problem is already reported.
      }
    }
  }

  /** Returns the open services, in the order in which they were started. */
  public List<Service> all() {
    return List.copyOf(open);
  }

  /** Calls {@link Service#retire} of each service, the last one first. */
  public void retire() {
    all().reversed().forEach(Service::retire);
  }

  /** Closes the services, the last one first. */
  @Override
  public void close() {
    isClosed = true;
    while (!open.isEmpty()) {
      open.removeLast().close();
    }
  }
}
