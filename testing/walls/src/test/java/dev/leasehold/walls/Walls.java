// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.walls;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.lang.ArchCondition;
import com.tngtech.archunit.lang.ArchRule;
import com.tngtech.archunit.lang.ConditionEvents;
import com.tngtech.archunit.lang.SimpleConditionEvent;
import com.tngtech.archunit.library.dependencies.SliceAssignment;
import com.tngtech.archunit.library.dependencies.SliceIdentifier;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The rules of {@code docs/internals/design.md}, "The modules", as ArchUnit rules. */
final class Walls {
  private Walls() {}

  private static final String OURS = "dev.leasehold.";

  /**
   * The modules of the product; each may use those that stand before it, as far as it names them.
   */
  private static final Map<String, List<String>> MAY_USE =
      Map.ofEntries(
          entry("ondisk"),
          entry("storage", "ondisk"),
          entry("lease", "ondisk", "storage"),
          entry("engine", "ondisk", "storage", "lease"),
          entry("linux", "ondisk", "storage", "lease", "engine"),
          entry("sanlock", "ondisk", "storage", "lease", "engine", "linux"),
          entry("cluster", "ondisk", "storage", "lease", "engine", "linux"),
          entry("libvirt", "ondisk", "storage", "lease", "engine", "linux", "cluster"),
          entry("ha", "ondisk", "storage", "lease", "engine", "linux", "cluster", "libvirt"),
          entry("console", "ondisk", "storage", "lease", "engine", "linux", "sanlock", "cluster"),
          entry(
              "report", "ondisk", "storage", "lease", "engine", "linux", "sanlock", "cluster",
              "libvirt", "ha", "console"),
          entry("simulator", "ondisk", "storage", "lease", "engine", "linux", "cluster", "console"),
          entry(
              "daemon", "ondisk", "storage", "lease", "engine", "linux", "sanlock", "cluster",
              "libvirt", "ha", "console", "report"),
          entry(
              "run", "ondisk", "storage", "lease", "engine", "linux", "sanlock", "cluster",
              "console", "report", "daemon"),
          entry("library", "console", "run"),
          entry(
              "sanlockcommand",
              "ondisk",
              "storage",
              "lease",
              "engine",
              "linux",
              "sanlock",
              "console"),
          entry(
              "cli",
              "ondisk",
              "storage",
              "lease",
              "engine",
              "linux",
              "sanlock",
              "cluster",
              "libvirt",
              "ha",
              "console",
              "report",
              "daemon",
              "run",
              "sanlockcommand"));

  private static Map.Entry<String, List<String>> entry(String module, String... uses) {
    return Map.entry(module, List.of(uses));
  }

  static List<String> modules() {
    return MAY_USE.keySet().stream().sorted().toList();
  }

  static ArchRule module(String module) {
    String[] allowed =
        MAY_USE.get(module).stream().map(name -> OURS + name + "..").toArray(String[]::new);
    DescribedPredicate<JavaClass> foreignModule =
        resideInAPackage(OURS + ".")
            .and(DescribedPredicate.not(resideInAPackage(OURS + module + "..")))
            .and(DescribedPredicate.not(resideInAnyPackage(allowed)))
            .as("modules other than %s", MAY_USE.get(module));
    return noClasses()
        .that()
        .resideInAPackage(OURS + module + "..")
        .should()
        .dependOnClassesThat(foreignModule)
        .because("a module imports only modules above it");
  }

  /** So that a whole cluster can run in one thread under a seeded scheduler. */
  static final ArchRule ONLY_PORTS_TYPES =
      noClasses()
          .that()
          .resideInAnyPackage(
              "dev.leasehold.lease..",
              "dev.leasehold.engine..",
              "dev.leasehold.cluster",
              "dev.leasehold.cluster.fence",
              "dev.leasehold.daemon.watchdog",
              "dev.leasehold.ha.ports",
              "dev.leasehold.ha.rules",
              "dev.leasehold.ha.recorder",
              "dev.leasehold.ha.worker",
              "dev.leasehold.ha.control",
              "dev.leasehold.ha.placement")
          .should()
          .dependOnClassesThat(named("the outside world", Walls::outsideWorld))
          .because("clock, sleep, random number, thread, file and process come through ports");

  /** The same for single methods of types that are harmless otherwise. */
  static final ArchRule ONLY_PORTS_CALLS =
      noClasses()
          .that()
          .resideInAnyPackage(
              "dev.leasehold.ondisk..",
              "dev.leasehold.lease..",
              "dev.leasehold.engine..",
              "dev.leasehold.cluster",
              "dev.leasehold.cluster.fence",
              "dev.leasehold.daemon.watchdog",
              "dev.leasehold.ha.ports",
              "dev.leasehold.ha.rules",
              "dev.leasehold.ha.recorder",
              "dev.leasehold.ha.worker",
              "dev.leasehold.ha.control",
              "dev.leasehold.ha.placement")
          .should()
          .accessTargetWhere(
              new DescribedPredicate<JavaAccess<?>>("a real clock, wait or random number") {
                @Override
                public boolean test(JavaAccess<?> access) {
                  return refusedCall(
                      access.getTargetOwner(), access.getName(), access.getTarget().getFullName());
                }
              })
          .because("clock, sleep and random number come through ports");

  /** The packages of commands use each other in one direction, so each can be read by itself. */
  static final ArchRule COMMANDS_HAVE_NO_CYCLES =
      slices().matching("dev.leasehold.cli.(*)..").should().beFreeOfCycles();

  /** So do the parts of HA: the records know no controller, and the controllers no real host. */
  static final ArchRule HA_HAS_NO_CYCLES =
      slices().matching("dev.leasehold.ha.(*)..").should().beFreeOfCycles();

  /** The packages that drive a guest. Each uses only those before it (decision 0135). */
  private static final List<String> GUEST_LAYERS =
      Stream.of("ports", "rules", "recorder", "worker", "control")
          .map("dev.leasehold.ha."::concat)
          .toList();

  static final ArchRule GUEST_LAYERS_GO_ONE_WAY =
      classes()
          .that()
          .resideInAnyPackage(GUEST_LAYERS.toArray(String[]::new))
          .should(
              new ArchCondition<JavaClass>("use no later layer") {
                @Override
                public void check(JavaClass user, ConditionEvents events) {
                  int own = GUEST_LAYERS.indexOf(user.getPackageName());
                  user.getDirectDependenciesFromSelf().stream()
                      .filter(
                          it -> GUEST_LAYERS.indexOf(it.getTargetClass().getPackageName()) > own)
                      .forEach(
                          it -> events.add(SimpleConditionEvent.violated(it, it.getDescription())));
                }
              });

  /** A nested class counts as a part of the class whose file it is in. */
  static final ArchRule GUEST_CLASSES_HAVE_NO_CYCLES =
      slices()
          .assignedFrom(
              new SliceAssignment() {
                @Override
                public SliceIdentifier getIdentifierOf(JavaClass type) {
                  return GUEST_LAYERS.contains(type.getPackageName())
                      ? SliceIdentifier.of(type.getName().replaceFirst("\\$.*", ""))
                      : SliceIdentifier.ignore();
                }

                @Override
                public String getDescription() {
                  return "the files of the packages that drive a guest";
                }
              })
          .should()
          .beFreeOfCycles();

  /** The rules decide by the values in a view, and call no port. */
  static final ArchRule GUEST_RULES_ARE_PURE =
      noClasses()
          .that()
          .resideInAPackage("dev.leasehold.ha.rules")
          .should()
          .accessClassesThat(
              DescribedPredicate.<JavaClass>describe(
                  "a port",
                  it ->
                      Set.of("Ports", "GuestNotes", "GuestRecords", "GuestStore", "StoreWatch")
                              .contains(it.getSimpleName())
                          || (it.isInterface()
                              && it.getPackageName().equals("dev.leasehold.ha.ports"))))
          .because("the same view must always give the same decision");

  /** What an administrator orders reaches libvirt only through the ports of the controllers. */
  static final ArchRule MAINTENANCE_DOES_NOT_CALL_LIBVIRT =
      noClasses()
          .that()
          .resideInAPackage("dev.leasehold.ha.maintenance")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage("dev.leasehold.libvirt.client", "dev.leasehold.libvirt.domain")
          .because("a daemon moves guests, through the port GuestMoves");

  /** The methods of the store that write or remove the record of a guest. */
  private static final Set<String> RECORD_WRITES =
      Set.of(
          "recordRun",
          "amend",
          "recordDefinition",
          "announceArrival",
          "tidy",
          "withdraw",
          "remove",
          "keep",
          "amendRestored",
          "acceptRestored",
          "removeAllBut",
          "sealAllWith",
          "removeUnchanged");

  /** The calls of those methods that commands make (decision 0124). */
  private static final Set<String> RECORD_WRITES_OF_COMMANDS =
      Set.of(
          "GuestRecovery.amendRestored", // setup --recover
          "HostRecovery.acceptRestored", // setup --recover
          "KeyCommand.removeAllBut", // recovers from a stolen key
          "KeyCommand.sealAllWith", // changes the seals, and neither content nor order
          "DeletedGuests.removeUnchanged"); // cleanup

  /** The demo counts as a daemon, because it plays the daemons of two hosts. */
  static final ArchRule ONLY_DAEMONS_WRITE_RECORDS =
      noClasses()
          .that()
          .resideOutsideOfPackages(
              "dev.leasehold.ha.record",
              "dev.leasehold.ha.recorder",
              "dev.leasehold.ha.worker",
              "dev.leasehold.ha.control",
              "dev.leasehold.daemon..",
              "dev.leasehold.cli.demo..")
          .should()
          .accessTargetWhere(
              DescribedPredicate.<JavaAccess<?>>describe(
                  "a write of a guest's record", Walls::writesRecord))
          .because("a command writes a request, and the guest's controller writes the record");

  private static boolean writesRecord(JavaAccess<?> access) {
    String call = access.getOriginOwner().getSimpleName() + "." + access.getName();
    return Set.of("GuestStore", "GuestRecords").contains(access.getTargetOwner().getSimpleName())
        && RECORD_WRITES.contains(access.getName())
        && !RECORD_WRITES_OF_COMMANDS.contains(call);
  }

  /** So do the parts of the module libvirt: the leases of guests know no socket. */
  static final ArchRule LIBVIRT_HAS_NO_CYCLES =
      slices().matching("dev.leasehold.libvirt.(*)..").should().beFreeOfCycles();

  /** So do the parts of the report. */
  static final ArchRule REPORT_HAS_NO_CYCLES =
      slices().matching("dev.leasehold.report.(*)..").should().beFreeOfCycles();

  /** So do the parts of the daemon. */
  static final ArchRule DAEMON_HAS_NO_CYCLES =
      slices().matching("dev.leasehold.daemon.(*)..").should().beFreeOfCycles();

  /** The daemon's top package only puts the parts together. */
  static final ArchRule PARTS_DO_NOT_KNOW_THE_DAEMON =
      noClasses()
          .that()
          .resideInAPackage("dev.leasehold.daemon.*..")
          .should()
          .dependOnClassesThat()
          .resideInAPackage("dev.leasehold.daemon");

  /**
   * Only the top package and the demo run parts of a daemon. Other commands may read its options
   * and its files.
   */
  static final ArchRule COMMANDS_DO_NOT_KNOW_THE_DAEMON =
      noClasses()
          .that()
          .resideInAPackage("dev.leasehold.cli.*..")
          .and()
          .resideOutsideOfPackage("dev.leasehold.cli.demo..")
          .should()
          .dependOnClassesThat(
              resideInAPackage("dev.leasehold.daemon..")
                  .and(
                      DescribedPredicate.not(
                          resideInAnyPackage(
                              "dev.leasehold.daemon.config", "dev.leasehold.daemon.files"))))
          .because("commands show the records of the module report");

  private static final Set<String> SOURCES_OF_REPORTS =
      Set.of(
          "StatusSocket",
          "DaemonReader",
          "DaemonAnswer",
          "JournaledHolders",
          "ReportMaker",
          "ScanMode",
          "LeaseReader",
          "LockspaceAreaReader");

  static final ArchRule VIEWS_DO_NOT_KNOW_THEIR_SOURCE =
      noClasses()
          .that()
          .resideInAPackage("dev.leasehold.cli.view..")
          .should()
          .dependOnClassesThat(
              named(
                  "a source of reports",
                  type ->
                      SOURCES_OF_REPORTS.contains(type.getSimpleName())
                          || inPackage(type, "dev.leasehold.daemon")))
          .because("a view draws the report, whether the daemon or the command has made it");

  private static final Set<String> HISTORY =
      Set.of("HistoryArea", "DeviceHistory", "SealedHistory", "SharedEvents", "ClusterHistory");

  /** The stores that provide the history, its one writer, and the commands that print it. */
  private static final Set<String> USERS_OF_HISTORY =
      Set.of(
          "LeaseStore",
          "DirectoryStore",
          "DeviceStore",
          "HistoryPublisher",
          "EventsCommand",
          "WhyCommand",
          "WhyJson");

  static final ArchRule NO_DECISION_READS_THE_HISTORY =
      noClasses()
          .that(
              named(
                  "neither keep nor print the history",
                  type -> !isPartOf(HISTORY, type) && !isPartOf(USERS_OF_HISTORY, type)))
          .should()
          .dependOnClassesThat(named("the history", type -> isPartOf(HISTORY, type)))
          .because("the history can be outdated or incomplete");

  private static boolean isPartOf(Set<String> classes, JavaClass type) {
    String name = outermost(type);
    return classes.contains(name.substring(name.lastIndexOf('.') + 1));
  }

  private static final Set<String> USERS_OF_JACKSON =
      Set.of("Json", "ReportJson", "StatusSocket", "DaemonInquiry");

  /** Jackson takes long to load, and the jar of the library does not contain it. */
  static final ArchRule ONLY_OUTPUT_USES_JACKSON =
      noClasses()
          .that()
          .resideInAnyPackage(
              "dev.leasehold.daemon..", "dev.leasehold.run..", "dev.leasehold.report")
          .and()
          .resideOutsideOfPackages("dev.leasehold.daemon.http", "dev.leasehold.daemon.status")
          .should()
          .dependOnClassesThat(
              named(
                  "Jackson",
                  type ->
                      inPackage(type, "tools.jackson")
                          || inPackage(type, "com.fasterxml")
                          || USERS_OF_JACKSON.contains(type.getSimpleName())));

  /** Whoever else asked "directory or device?" would have to be changed for a third kind. */
  static final ArchRule ONLY_STORES_KNOW_THEIR_KIND =
      noClasses()
          .that()
          .resideInAnyPackage(
              "dev.leasehold.cluster..",
              "dev.leasehold.libvirt..",
              "dev.leasehold.ha..",
              "dev.leasehold.console..",
              "dev.leasehold.report..",
              "dev.leasehold.daemon..",
              "dev.leasehold.run..",
              "dev.leasehold.cli..")
          .and()
          .resideOutsideOfPackages("dev.leasehold.cluster.store..", "dev.leasehold.cluster.host..")
          .should()
          .accessTargetWhere(
              DescribedPredicate.<JavaAccess<?>>describe(
                  "the kind of a store", Walls::tellsKindOfStore))
          .because("only the implementations of LeaseStore know a directory from a device");

  private static boolean tellsKindOfStore(JavaAccess<?> access) {
    return Set.of("DirectoryStore", "DeviceStore", "LeaseDevice", "DeviceLayout", "DeviceFormat")
            .contains(access.getTargetOwner().getSimpleName())
        || (inPackage(access.getTargetOwner(), "dev.leasehold.cluster.host")
            && Set.of("isBelowDev", "typeOf", "isSameDevice").contains(access.getName()));
  }

  /** The classes that rename a file for another purpose than to replace its content. */
  private static final Set<String> OTHER_RENAMES =
      Set.of(
          "BasicChecks", // verify-storage tests whether the storage can rename
          "InheritedLock", // gives a new file its name once it is locked; lies below "cluster"
          "LostJournal", // sets an unreadable journal aside
          "OldDefinitions", // sets the stale saved memory of a guest aside
          "Reaper", // claims the file of a dead run
          "RunDirectory", // sets the files of other users aside
          "FirmwareFile"); // sets the file aside that a failover replaces

  /** Write-then-rename is easy to get wrong, so it is written once (docs/reference/state.md). */
  static final ArchRule ONLY_STATE_RENAMES_FILES =
      noClasses()
          .that()
          .resideOutsideOfPackages("dev.leasehold.cluster.state..", "dev.leasehold.testkit..")
          .and(named("have no other use", type -> !OTHER_RENAMES.contains(type.getSimpleName())))
          .should()
          .accessTargetWhere(
              DescribedPredicate.<JavaAccess<?>>describe("a rename of a file", Walls::renamesFile))
          .because("AtomicFile is the one class that replaces a file by a rename");

  private static boolean renamesFile(JavaAccess<?> access) {
    return Set.of(
            "java.nio.file.Files.move",
            "java.nio.file.SecureDirectoryStream.move",
            "java.nio.file.spi.FileSystemProvider.move",
            "java.io.File.renameTo",
            "dev.leasehold.linux.OpenDirectory.rename")
        .contains(access.getTargetOwner().getName() + "." + access.getName());
  }

  /** The classes outside the packages below that work in directories of other users. */
  private static final Set<String> IN_FOREIGN_DIRECTORIES =
      Set.of(
          "GuestStore",
          "SealedFiles",
          "EmptyFirmware",
          "FirmwareFile",
          "FirmwareLeftovers",
          "FirmwareState",
          "OpenFirmwareFiles",
          "LibvirtFiles",
          "GuestLog",
          "StatusFile",
          "SnapshotList",
          "FirstStatus",
          "RebootStart",
          "OldDefinitions",
          "OpensByPath");

  /**
   * The classes that put the parts of a daemon or of a command together. {@code Configuration} and
   * {@code Requester} ask on behalf of the commands.
   */
  private static final Pattern WIRING =
      Pattern.compile(
          "dev\\.leasehold\\.(cluster\\.(host\\.Mode|config\\.RestartPolicy)|daemon\\.ServiceWiring"
              + "|cli\\.(cluster\\.Configuration|libvirt\\.Requester|setup\\.\\w+|[\\w.]+Command))(\\$.*)?");

  /**
   * A part that asks for the mode has two behaviours, and their combinations are never all tested.
   */
  static final ArchRule ONLY_THE_WIRING_ASKS_FOR_THE_MODE =
      noClasses()
          .that(named("are no wiring", type -> !WIRING.matcher(type.getName()).matches()))
          .should()
          .accessTargetWhere(
              DescribedPredicate.<JavaAccess<?>>describe(
                  "the mode of the host", Walls::asksForMode))
          .because("a host has only locks or is a member of a cluster, and that is chosen once");

  private static boolean asksForMode(JavaAccess<?> access) {
    String owner = access.getTargetOwner().getName();
    return owner.equals(OURS + "cluster.host.Mode")
        || Set.of(
                OURS + "cluster.config.RestartPolicy.isSet",
                OURS + "cluster.config.RestartPolicy$Scope.NONE",
                OURS + "cli.cluster.Configuration.isMember",
                OURS + "cli.cluster.Configuration.requireCluster")
            .contains(owner + "." + access.getName());
  }

  /** A path can lead somewhere else at any moment, if another user can write a part of it. */
  static final ArchRule FOREIGN_DIRECTORIES_ARE_HELD_OPEN =
      noClasses()
          .that(
              resideInAnyPackage(
                      "dev.leasehold.cluster.state..",
                      "dev.leasehold.cluster.store..",
                      "dev.leasehold.cli.verify..")
                  .or(
                      named(
                          "work in directories of other users",
                          type -> IN_FOREIGN_DIRECTORIES.contains(type.getSimpleName()))))
          .should()
          .accessTargetWhere(
              DescribedPredicate.<JavaAccess<?>>describe("a file by its path", Walls::usesPath))
          .because("OpenDirectory is the one way to work in a directory that others can write");

  private static boolean usesPath(JavaAccess<?> access) {
    String owner = access.getTargetOwner().getName();
    boolean usesPath =
        owner.equals("java.nio.file.Files")
            || owner.matches("java\\.io\\.(RandomAccess)?File(\\w+putStream|Reader|Writer)?")
            || (owner.endsWith("FileChannel") && access.getName().equals("open"))
            || owner.endsWith(".FileTree");
    // That one method is for configuration files, whose directories are root's.
    return usesPath && !access.getOrigin().getName().contains("replaceKeepingAttributes");
  }

  static final ArchRule ONDISK_IS_PURE =
      classes()
          .that()
          .resideInAPackage("dev.leasehold.ondisk..")
          .should()
          .onlyDependOnClassesThat(named("pure values and bytes", Walls::pure))
          .because("ondisk is pure functions: no input or output, no threads, no clock");

  static final ArchRule ONLY_LINUX_IS_NATIVE =
      noClasses()
          .that()
          .resideOutsideOfPackage("dev.leasehold.linux..")
          .should()
          .dependOnClassesThat(
              named(
                  "native calls",
                  type ->
                      type.getName().startsWith("java.lang.foreign.Linker")
                          || type.getName().equals("java.lang.foreign.SymbolLookup")))
          .because("linux is the only module that makes native calls");

  /** Bytes in, values out. */
  static final ArchRule SANLOCK_MESSAGES_STAND_ALONE =
      noClasses()
          .that()
          .resideInAnyPackage("dev.leasehold.sanlock.wire..")
          .should()
          .dependOnClassesThat(
              resideInAnyPackage(
                  "dev.leasehold.sanlock.server..",
                  "dev.leasehold.storage..",
                  "dev.leasehold.lease..",
                  "dev.leasehold.engine..",
                  "dev.leasehold.linux.."))
          .because("the messages of the sanlock socket need the records and nothing else");

  private static final Set<String> OUTSIDE_WORLD =
      Set.of(
          "java.lang.Thread",
          "java.lang.ThreadLocal",
          "java.lang.Process",
          "java.lang.ProcessBuilder",
          "java.lang.ProcessHandle",
          "java.lang.Runtime",
          "java.time.Clock",
          "java.util.Random",
          "java.util.SplittableRandom",
          "java.util.Scanner",
          "java.util.Timer",
          "java.util.TimerTask");

  /** What neither waits for a time nor starts a thread. */
  private static final Set<String> HARMLESS_CONCURRENCY =
      Set.of(
          "java.util.concurrent.Callable",
          "java.util.concurrent.ConcurrentHashMap",
          "java.util.concurrent.ConcurrentLinkedDeque",
          "java.util.concurrent.ConcurrentLinkedQueue",
          "java.util.concurrent.ConcurrentMap",
          "java.util.concurrent.ConcurrentSkipListMap",
          "java.util.concurrent.ConcurrentSkipListSet",
          "java.util.concurrent.Executor",
          "java.util.concurrent.CopyOnWriteArrayList",
          "java.util.concurrent.CopyOnWriteArraySet",
          "java.util.concurrent.locks.Lock",
          "java.util.concurrent.locks.ReadWriteLock",
          "java.util.concurrent.locks.ReentrantLock",
          "java.util.concurrent.locks.ReentrantReadWriteLock");

  private static final Set<String> HARMLESS_SYSTEM =
      Set.of("arraycopy", "identityHashCode", "lineSeparator", "getLogger");

  private static boolean outsideWorld(JavaClass type) {
    return inPackage(type, "java.nio.file")
        || inPackage(type, "java.nio.channels")
        || inPackage(type, "java.net")
        || inPackage(type, "java.security")
        || inPackage(type, "sun.misc")
        || inPackage(type, "jdk")
        || refusedIo(type)
        || refusedConcurrency(type)
        || OUTSIDE_WORLD.contains(type.getName());
  }

  private static boolean refusedConcurrency(JavaClass type) {
    return inPackage(type, "java.util.concurrent")
        && !inPackage(type, "java.util.concurrent.atomic")
        && !HARMLESS_CONCURRENCY.contains(outermost(type));
  }

  /** Streams and files are refused; the exceptions and the serialisation marks are only types. */
  private static boolean refusedIo(JavaClass type) {
    return inPackage(type, "java.io")
        && !type.getSimpleName().endsWith("Exception")
        && !type.getSimpleName().startsWith("Serial");
  }

  private static boolean refusedCall(JavaClass owner, String member, String fullName) {
    return switch (owner.getName()) {
      case "java.lang.System" -> !HARMLESS_SYSTEM.contains(member);
      case "java.lang.Math", "java.lang.StrictMath" -> member.equals("random");
      case "java.lang.Object" -> member.equals("wait");
      case "java.time.ZoneId" -> member.equals("systemDefault");
      case "java.util.UUID" -> member.equals("randomUUID");
      case "java.util.Collections" -> fullName.endsWith("shuffle(java.util.List)");
      case "java.util.random.RandomGenerator" -> member.equals("of") || member.equals("getDefault");
      default ->
          member.equals("now") && inPackage(owner, "java.time")
              || inPackage(owner, "java.util.concurrent.locks")
                  && (member.equals("newCondition")
                      || member.equals("tryLock") && fullName.contains("TimeUnit"));
    };
  }

  private static boolean pure(JavaClass type) {
    if (type.isPrimitive() || type.isArray() && pure(type.getBaseComponentType())) {
      return true;
    }
    String name = type.getName();
    if (OUTSIDE_WORLD.contains(name)
        || refusedIo(type)
        || name.equals("java.lang.foreign.Linker")) {
      return false;
    }
    return inPackage(type, "dev.leasehold.ondisk")
        || inPackage(type, "org.jspecify.annotations")
        || type.getPackageName().equals("java.io")
        || type.getPackageName().equals("java.lang")
        || type.getPackageName().equals("java.lang.annotation")
        || type.getPackageName().equals("java.lang.foreign")
        || type.getPackageName().equals("java.lang.invoke")
        || type.getPackageName().equals("java.lang.runtime")
        || type.getPackageName().equals("java.math")
        || type.getPackageName().equals("java.nio")
        || type.getPackageName().equals("java.nio.charset")
        || inPackage(type, "java.time")
        || type.getPackageName().equals("java.util")
        || type.getPackageName().equals("java.util.function")
        || type.getPackageName().equals("java.util.stream")
        || type.getPackageName().equals("java.util.zip");
  }

  private static boolean inPackage(JavaClass type, String root) {
    String name = type.getPackageName();
    return name.equals(root) || name.startsWith(root + ".");
  }

  private static String outermost(JavaClass type) {
    String name = type.getName();
    int inner = name.indexOf('$');
    return inner < 0 ? name : name.substring(0, inner);
  }

  private static DescribedPredicate<JavaClass> named(String name, Predicate<JavaClass> test) {
    return DescribedPredicate.describe(name, test);
  }
}
