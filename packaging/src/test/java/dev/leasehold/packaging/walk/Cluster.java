// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** The hosts of a walk and the storage that they share. */
final class Cluster implements AutoCloseable {
  /** The shared storage, as the hosts see it. */
  static final String SHARE = "/mnt/share";

  /** Guests reach their images through this link, so that each image has two leases. */
  static final String IMAGES = SHARE + "/linked";

  /** Where {@link #IMAGES} leads. */
  static final String REAL_IMAGES = SHARE + "/images";

  /** A directory that each host has for itself. */
  static final String LOCAL = "/srv/local";

  /** A directory of one machine passes for shared storage here, and no host has a watchdog. */
  static final String SETUP =
      "leasehold setup --yes --accept shared --accept watchdog " + SHARE + "/leases";

  private final Settings settings;
  private final List<Host> hosts;
  private final AtomicInteger files = new AtomicInteger();
  private boolean hasLocalDirectories;

  Cluster(Settings settings, History history) {
    this.settings = settings;
    hosts =
        IntStream.rangeClosed(1, settings.hosts())
            .mapToObj(id -> new Host(settings, history, id))
            .toList();
  }

  /** Boots the hosts, and sets them up with the lock manager. */
  void boot() throws IOException {
    fillShare();
    String lockManager = settings.lockManager().name().toLowerCase(Locale.ROOT);
    onEachHost(host -> {
      host.bootFresh();
      host.shell(
          "%s/walk/prepare-host.sh %d %s %d"
              .formatted(SHARE, host.id(), lockManager, settings.ioTimeout()));
    });
    if (settings.withLeasehold()) {
      setUp();
    }
    hasLocalDirectories =
        !settings.withLeasehold()
            || hosts.getFirst().inspect("grep ^local_dir /etc/leasehold/leasehold.conf").ok();
    // libvirt probes QEMU for some seconds when it is first asked.
    onEachHost(host -> host.virsh("version"));
  }

  /**
   * A cluster keeps sanlock's format, because the hosts have no network over which they could
   * promise each other to survive an outage.
   */
  private void setUp() {
    Host first = hosts.getFirst();
    first.shell(SETUP + " --locks-only");
    if (!settings.ha()) {
      onEachHost(host -> host.shell(SETUP));
      return;
    }
    first.shell("leasehold key new && " + SETUP + " && leasehold ha on");
    String key = first.inspect("leasehold key export").out().strip();
    onEachHost(host -> host.shell("echo '%s' | %s --key-file /dev/stdin".formatted(key, SETUP)));
  }

  private void fillShare() throws IOException {
    Host.runOnThisMachine(List.of("rm", "-rf", "--one-file-system", share().toString()));
    for (String directory : List.of("images", "leases", "packages", "sockets", "xml")) {
      Files.createDirectories(share().resolve(directory));
    }
    Files.createSymbolicLink(share().resolve("linked"), Path.of("images"));
    // QEMU listens there for migrations.
    Files.setAttribute(share().resolve("sockets"), "unix:mode", 0777);
    Path helpers = share().resolve("walk");
    Host.runOnThisMachine(
        List.of("cp", "-r", settings.sources() + "/testing/lab/walk", helpers.toString()));
    Host.runOnThisMachine(
        List.of("gcc", "-shared", "-fPIC", "-o", helpers + "/nolock.so", helpers + "/nolock.c"));
    Files.writeString(helpers.resolve("more.conf"), settings.configuration() + "\n");
    try (DirectoryStream<Path> debs = Files.newDirectoryStream(settings.packages(), "*.deb")) {
      for (Path deb : debs) {
        Files.copy(deb, share().resolve("packages").resolve(deb.getFileName()));
      }
    }
  }

  Settings settings() {
    return settings;
  }

  List<Host> hosts() {
    return hosts;
  }

  /** The shared storage, as this machine sees it. */
  Path share() {
    return settings.directory().resolve("share");
  }

  /** Whether {@link #LOCAL} can be used; packages from before that key can be walked, too. */
  boolean hasLocalDirectories() {
    return hasLocalDirectories;
  }

  /** libvirt 9.0 of Debian 12 cannot revert to an external snapshot. */
  boolean revertsExternalSnapshots() {
    return !settings.suite().equals("bookworm");
  }

  /** In Debian 12, a migration leaves the images of a paused guest inactive until it resumes. */
  boolean activatesImagesOfPausedGuests() {
    return !settings.suite().equals("bookworm");
  }

  /** Writes XML to a new file, and returns the path under which the hosts see it. */
  String xmlFile(String xml) {
    String name = "xml/" + files.incrementAndGet() + ".xml";
    try {
      Files.writeString(share().resolve(name), xml);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return SHARE + "/" + name;
  }

  /** A path for a new socket that all hosts reach; they have no network. */
  String newSocket() {
    return SHARE + "/sockets/" + files.incrementAndGet();
  }

  /** Waits for a condition, and fails with a finding if it does not come about. */
  void await(String condition, BooleanSupplier holds) {
    awaitNoProblem(
        () -> holds.getAsBoolean() ? Optional.empty() : Optional.of("not true: " + condition));
  }

  /** Waits until a check finds no problem, and fails with its last problem otherwise. */
  void awaitNoProblem(Supplier<Optional<String>> check) {
    long deadline = System.nanoTime() + settings.timeout().toNanos();
    long pauseMillis = 5;
    for (Optional<String> problem = check.get(); problem.isPresent(); problem = check.get()) {
      if (System.nanoTime() - deadline > 0) {
        throw new Finding(
            "after %d s: %s".formatted(settings.timeout().toSeconds(), problem.get()));
      }
      pause(pauseMillis);
      pauseMillis = Math.min(200, pauseMillis * 3 / 2);
    }
  }

  /** Waits until a host has joined the lockspace, which takes long after a power cut. */
  void awaitJoin(Host host) {
    if (settings.withLeasehold()) {
      host.shell("until sanlock client gets | grep -qx 's [^ ]* *'; do sleep 1; done");
    }
  }

  static void pause(long millis) {
    LockSupport.parkNanos(Duration.ofMillis(millis).toNanos());
  }

  /** Begins a task in a thread of its own. */
  static <T> CompletableFuture<T> inBackground(Supplier<T> task) {
    return CompletableFuture.supplyAsync(task, work -> Thread.ofPlatform().daemon().start(work));
  }

  /** Waits for a task, and throws what the task has thrown. */
  static <T> T resultOf(CompletableFuture<T> task) {
    try {
      return task.join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof RuntimeException cause ? cause : e;
    }
  }

  private void onEachHost(Consumer<Host> work) {
    resultOf(
        CompletableFuture.allOf(
            hosts.stream()
                .map(host ->
                    inBackground(() -> {
                      work.accept(host);
                      return host;
                    }))
                .toArray(CompletableFuture<?>[]::new)));
  }

  @Override
  public void close() {
    onEachHost(Host::end);
    Host.runOnThisMachine(List.of("rm", "-rf", "--one-file-system", share().toString()));
  }
}
