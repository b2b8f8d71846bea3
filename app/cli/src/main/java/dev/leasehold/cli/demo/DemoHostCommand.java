// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.console.Command;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.run.Ticker;
import dev.leasehold.run.WaitReport;
import dev.leasehold.storage.Reason;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * {@code leasehold demo-host}, which help does not list: one host of the demonstration. It reads
 * the commands {@code join}, {@code start}, {@code take} (which also waits for a holder) and {@code
 * stop} from standard input, and answers each with a line.
 */
public final class DemoHostCommand implements Command {
  /** The name of the command. */
  public static final String NAME = "demo-host";

  static final String GUEST = "web1";
  static final String DISK = "disk.img";

  /** The io timeout (N) of the demonstration, in seconds. */
  static final int IO_TIMEOUT = 1;

  /** The watchdog timeout (W) of the demonstration, in seconds. Real hosts have 60. */
  static final int WATCHDOG = 5;

  /** How long {@code take} waits. This is longer than a host needs to count as dead. */
  private static final Duration PATIENCE = Duration.ofSeconds(30);

  private static final int NOTE_LOOKS = 250;
  private static final int NOTE_LOOK_MILLIS = 20;

  /** The guest's script: QEMU where it is installed, else a shell loop that writes to the disk. */
  private static final String GUEST_PROGRAM =
      """
      read -r go || exit
      for qemu in qemu-system-x86_64 qemu-system-aarch64; do
        command -v $qemu && exec $qemu -name "$0" -machine none -nodefaults -display none -S \
          -drive "if=none,format=raw,file=$1"
      done
      while :; do echo "$0 was here" >>"$1"; sleep 1; done
      """;

  @Override
  public CommandSpec spec() {
    return CommandSpec.of(NAME, "be a host of the demonstration")
        .described("For \"leasehold demo\".")
        .taking("DIR", "NAME", "ID");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    Path directory = Path.of(arguments.operands().get(0));
    String name = arguments.operands().get(1);
    long id = Long.parseLong(arguments.operands().get(2));
    EngineConfig config =
        EngineConfig.of(Name.ofOwner(name))
            .withIoTimeout(IO_TIMEOUT)
            .withWatchdog(WATCHDOG, WATCHDOG);
    try (LeaseManager manager = HostPorts.engine(config)) {
      BufferedReader in =
          new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        String answer =
            switch (line) {
              case "join" -> join(manager, directory, id);
              case "start" -> start(manager, directory, AcquireOptions.DEFAULT, terminal);
              case "take" ->
                  start(manager, directory, AcquireOptions.DEFAULT.waitingUpTo(PATIENCE), terminal);
              default -> stop(manager);
            };
        terminal.print(answer.replace('\n', ' ') + "\n");
        terminal.flush();
      }
    } catch (LeaseException e) {
      throw Faults.of(directory.toString(), e);
    } catch (IOException | InterruptedException e) {
      throw new Failure(ExitCode.INTERNAL, Reason.of(e), e);
    }
    return ExitCode.OK.number();
  }

  private static String join(LeaseManager manager, Path directory, long id) throws LeaseException {
    Name name = Name.of(LeaseDirectory.LOCKSPACE);
    String area = directory.resolve(LeaseDirectory.LOCKSPACE).toString();
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(name, area, 0, Geometry.SECTOR_512, 0));
    manager
        .lockspaces()
        .addLockspace(LockspaceSpec.of(LeaseDirectory.LOCKSPACE, id, area), JoinOptions.DEFAULT);
    return "has joined";
  }

  /**
   * Starts the guest. Its process waits on standard input until its disk has a lease, as libvirt's
   * guests wait for theirs.
   */
  private static String start(
      LeaseManager manager, Path directory, AcquireOptions how, Terminal terminal)
      throws LeaseException, IOException, InterruptedException {
    String disk = directory.resolve(DISK).toString();
    Path file = directory.resolve(Disk.leaseName(disk));
    ResourceLocation lease =
        ResourceLocation.of(
            ResourceId.of(LeaseDirectory.LOCKSPACE, Disk.leaseName(disk)),
            DiskLocation.of(file.toString()));
    for (int look = 0; look < NOTE_LOOKS && isHeldByNobodyKnown(manager, file, lease); look++) {
      Thread.sleep(NOTE_LOOK_MILLIS);
    }
    LeaseRequest request =
        LeaseRequest.of(lease, HoldMode.EXCLUSIVE).creating(CreatePolicy.DEFAULT).forDisk(disk);
    Process guest =
        new ProcessBuilder("/bin/sh", "-c", GUEST_PROGRAM, GUEST, disk)
            .redirectErrorStream(true)
            .redirectOutput(directory.resolve("guest.log").toFile())
            .start();
    HolderLabel label = HolderLabel.guest(GUEST, Optional.empty());
    HolderId holder = manager.leases().register((int) guest.pid(), Lifetime.CONNECTION, label);
    WaitReport report = new WaitReport(terminal, HostPorts.clock(), /* quiet= */ false);
    AcquireResult result;
    try (Ticker _ = Ticker.start(terminal, /* quiet= */ false, report::line)) {
      result =
          manager
              .leases()
              .acquire(holder, new AcquireRequest(List.of(request), how.reportingTo(report)));
    }
    if (result instanceof AcquireResult.Refused refused) {
      stop(manager);
      return "refused: " + refused.refusal().message();
    }
    try (Writer gate = guest.outputWriter()) {
      gate.write("go\n");
    }
    return "granted, the guest runs as process " + guest.pid();
  }

  /**
   * Whether a holder has no note yet. The note follows a moment after the acquisition, and the
   * demo's refusal should name the holder.
   */
  private static boolean isHeldByNobodyKnown(
      LeaseManager manager, Path file, ResourceLocation lease) throws LeaseException {
    return Files.exists(file)
        && manager.leases().whoHolds(lease).stream().anyMatch(held -> held.who().isEmpty());
  }

  private static String stop(LeaseManager manager) throws LeaseException {
    for (HolderSnapshot guest : manager.state().resources().holders()) {
      ProcessHandle.of(guest.process().pid()).ifPresent(DemoHostCommand::end);
      manager.leases().releaseAll(guest.id());
      manager.leases().unregister(guest.id());
    }
    return "has shut the guest down and given the lease back";
  }

  private static void end(ProcessHandle guest) {
    guest.destroyForcibly();
    guest.onExit().join();
  }
}
