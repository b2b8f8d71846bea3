// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.console.Failure;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Plans the rules of firewalld and ufw that let the other hosts reach the daemon's UDP port. */
final class FirewallPart {
  /** The name of the note with the commands that remove the rules which a setup has added. */
  private static final String NOTE = "firewall";

  private static final RecordKind KIND = new RecordKind(NOTE, 1);

  /** The zones of firewalld behind which there are guests and containers, but no hosts. */
  private static final Pattern INNER_ZONE = Pattern.compile("libvirt.*|docker|nm-shared");

  /**
   * A rule that is missing. No argument of its commands has a space.
   *
   * @param firewall the firewall or the zone that lacks the rule, as the plan names it
   */
  private record Rule(String firewall, String add, String remove) {}

  private FirewallPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) {
    Optional<String> port =
        site.config()
            .outages()
            .listen()
            .map(it -> it.replaceFirst(".*:", ""))
            .filter(it -> it.matches("[0-9]+"));
    if (port.isEmpty() || choices.options().noOpenPort) {
      return;
    }
    SetupHost machine = site.machine();
    List<Rule> rules = new ArrayList<>(ofFirewalld(machine.programs(), port.get()));
    ofUfw(machine.programs(), port.get()).ifPresent(rules::add);
    if (rules.isEmpty()) {
      return;
    }
    String firewalls =
        rules.stream().map(Rule::firewall).distinct().collect(Collectors.joining(" and "));
    plan.step(
        "UDP port %s is opened for all senders, in %s".formatted(port.get(), firewalls),
        _ -> add(rules, machine));
  }

  /**
   * Changes the runtime and the permanent rules separately. A reload would drop the runtime rules
   * of others.
   */
  private static List<Rule> ofFirewalld(HostPrograms programs, String port) {
    if (!programs.succeeds("firewall-cmd", "--state")) {
      return List.of();
    }
    // Interfaces that belong to no zone are in the default zone. In the output, the lines
    // with the interfaces of a zone are indented.
    List<String> zones =
        Stream.of("--get-default-zone", "--get-active-zones")
            .flatMap(question -> programs.run("firewall-cmd", question).out().lines())
            .map(line -> line.replaceFirst("\\s.*", ""))
            .filter(zone -> !zone.isEmpty() && !INNER_ZONE.matcher(zone).matches())
            .distinct()
            .toList();
    List<Rule> rules = new ArrayList<>();
    for (String zone : zones) {
      HostPrograms.Result target =
          programs.run("firewall-cmd", "--permanent", "--zone=" + zone, "--get-target");
      // Such a zone accepts all packets, or is meant to accept none.
      if (target.out().strip().equals("ACCEPT") || Set.of("drop", "block").contains(zone)) {
        continue;
      }
      for (String lasting : List.of("", " --permanent")) {
        String command = "firewall-cmd" + lasting + " --zone=" + zone;
        String udp = "-port=" + port + "/udp";
        if (!programs.succeeds(tokens(command + " --query" + udp))) {
          String firewall = "firewalld's zone " + zone;
          rules.add(new Rule(firewall, command + " --add" + udp, command + " --remove" + udp));
        }
      }
    }
    return List.copyOf(rules);
  }

  /** No rule is added if an incoming rule names the port already, even one that denies it. */
  private static Optional<Rule> ofUfw(HostPrograms programs, String port) {
    List<String> status = programs.run("ufw", "status", "verbose").out().lines().toList();
    // A rule has the columns To, Action and From. Its action ends with IN, OUT or FWD.
    String incoming = "(\\S+ )?([0-9,:]+,)?" + port + "(,[0-9,:]+)?(/udp)? .* IN .*";
    boolean drops =
        status.contains("Status: active")
            && status.stream().noneMatch(line -> line.startsWith("Default: allow (incoming)"))
            && status.stream().noneMatch(line -> line.matches(incoming));
    String rule = "allow " + port + "/udp";
    return drops
        ? Optional.of(new Rule("ufw", "ufw " + rule, "ufw delete " + rule))
        : Optional.empty();
  }

  private static void add(List<Rule> rules, SetupHost machine) throws IOException, Failure {
    // The note comes first, so that --remove also undoes a setup that was interrupted here.
    List<String> removals =
        Stream.concat(removals(machine).stream(), rules.stream().map(Rule::remove))
            .distinct()
            .toList();
    machine.notes().replace(NOTE, KIND.encode(new Fields().putAll("remove", removals)));
    for (Rule rule : rules) {
      machine.programs().runOrFail(tokens(rule.add()));
    }
  }

  /** Adds the step that removes the rules which a setup has added. */
  static void addRemovalTo(Plan plan, SetupHost machine) {
    List<String> removals = removals(machine);
    if (!removals.isEmpty()) {
      plan.step(
          "the UDP port is closed in the firewall, as before",
          terminal -> {
            for (String command : removals) {
              if (!machine.programs().succeeds(tokens(command))) {
                terminal.printError(
                    "this command failed, so run it when the firewall is active: " + command);
              }
            }
            machine.notes().remove(NOTE);
          });
    }
  }

  private static List<String> removals(SetupHost machine) {
    try {
      return machine.notes().read(NOTE, KIND).map(note -> note.all("remove")).orElse(List.of());
    } catch (IOException e) {
      return List.of(); // Without the note, the rules count as the administrator's.
    }
  }

  private static String[] tokens(String command) {
    return command.split(" ", -1);
  }
}
