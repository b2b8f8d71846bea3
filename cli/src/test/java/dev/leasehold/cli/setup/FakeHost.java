// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.ClusterStores;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.ha.host.ThisMachine;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine;

/** A host in a directory, with a real lease store and programs that only record their calls. */
final class FakeHost {
  final SetupHost machine;
  LeaseStore store;
  final List<String> commands = new ArrayList<>();

  /** What programs answer, by the end of their command line. All other queries fail. */
  private final Map<String, HostPrograms.Result> answers = new HashMap<>();

  private final ByteArrayOutputStream printed = new ByteArrayOutputStream();

  FakeHost(Path directory, String name) throws IOException {
    this(directory, name, false);
  }

  FakeHost(Path directory, String name, boolean usesPlugin) throws IOException {
    Path root = Files.createDirectories(directory.resolve(name));
    Path conf = Files.writeString(root.resolve("leasehold.conf"), "");
    machine =
        new SetupHost(
            root, conf, root.resolve("state"), name, usesPlugin, OptionalInt.empty(), this::run);
    store =
        LeaseStore.at(machine.system(), new StoreAddress(directory.resolve("leases").toString()));
    answer("modprobe --dry-run softdog", "");
  }

  private HostPrograms.Result run(List<String> command) {
    String line = String.join(" ", command);
    commands.add(line);
    boolean isChange =
        line.matches(".*( enable | disable | restart |--add-|--remove|ufw allow|ufw delete).*");
    return answers.keySet().stream()
        .filter(line::endsWith)
        .max(Comparator.comparing(String::length))
        .map(answers::get)
        .orElse(new HostPrograms.Result(isChange ? 0 : 1, "", "it fails"));
  }

  /** Makes the commands that end with this text succeed with this output. */
  void answer(String end, String out) {
    answers.put(end, new HostPrograms.Result(0, out, ""));
  }

  void write(String file, String text) throws IOException {
    Files.createDirectories(machine.file(file).getParent());
    Files.writeString(machine.file(file), text);
  }

  /** Makes the store appear to lie on this type of file system. */
  void mountAs(String type) {
    HostSystem real = machine.system();
    InvocationHandler handler =
        (_, method, arguments) ->
            method.getName().equals("fileSystemType")
                ? Optional.of(type)
                : method.invoke(real, arguments);
    Class<?>[] port = {HostSystem.class};
    HostSystem system =
        (HostSystem) Proxy.newProxyInstance(HostSystem.class.getClassLoader(), port, handler);
    store = LeaseStore.at(system, store.address());
  }

  /** Lets a process of this host have a file open. */
  void open(int pid, String program, String file) throws IOException {
    write("/proc/" + pid + "/comm", program + "\n");
    Path descriptors = Files.createDirectories(machine.file("/proc/" + pid + "/fd"));
    Path target = Path.of(file);
    Files.createSymbolicLink(descriptors.resolve(target.getFileName()), target);
  }

  SiteSurvey site() throws Exception {
    ConfigFiles files =
        ConfigFiles.read(machine.conf(), machine.file("/qemu-sanlock.conf"))
            .withClusterSettings(machine.state());
    return SiteSurvey.read(machine, files, store);
  }

  Plan plan(String... options) throws Exception {
    String[] args = Stream.of(options).map(option -> "--" + option).toArray(String[]::new);
    SiteSurvey site = site();
    Choices choices = Choices.of(CommandLine.populateCommand(new SetupOptions(), args));
    return SetupCommand.planOfParts(
        site, choices, ModePart.choose(site, choices), Optional.empty());
  }

  void execute(Plan plan) throws Failure {
    PrintStream stream = new PrintStream(printed, true, StandardCharsets.UTF_8);
    plan.execute(new Terminal(stream, stream, false), () -> {});
  }

  /** Carries a plan out, and does what the steps for the daemon and its start do. */
  Plan setUp(String... options) throws Exception {
    Plan plan = plan(options);
    execute(plan);
    new ConfLine(machine.conf(), "disk_lease_dir").set(store.path());
    site().takeSettings();
    if (site().isMember()) {
      ThisMachine _ = ThisMachine.of(machine.state(), site().config(), Set.of());
    }
    return plan;
  }

  /** Writes a host record, as a daemon or a forger does. */
  void publish(int hostId, String name, String... addresses) throws IOException {
    Fields fields =
        new Fields()
            .put("generation", 1)
            .put("name", name)
            .put("version", "1")
            .put("watchdog", true)
            .put("room", 0)
            .put("fire_timeout", 60)
            .putAll("address", List.of(addresses));
    store.records().replace("host-" + hostId, new RecordKind("host", 1).encode(fields));
  }

  String key() throws IOException {
    return Files.readString(machine.keyFile());
  }

  boolean hasHa() throws Exception {
    return site().config().restarts().wants(false);
  }

  boolean hasLeaseholdFormat() {
    return ClusterStores.hasLeaseholdFormat(store);
  }

  String printed() {
    return printed.toString(StandardCharsets.UTF_8);
  }
}
