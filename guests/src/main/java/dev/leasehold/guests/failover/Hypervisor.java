// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.guests.domain.DomainCapabilities;
import dev.leasehold.guests.domain.HostNeeds.Emulation;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * Asks this host's libvirt in advance what it would say at the start of a guest
 * (docs/spec/libvirt-capabilities.md). Guests have few different needs, and each answer is kept, so
 * libvirt is asked seldom. Blocks while libvirt does. Not thread-safe.
 */
public final class Hypervisor {
  /** How long the answer to a question is cached if it was yes. */
  private static final Duration YES = Duration.ofMinutes(20);

  /** How long the answer to a question is cached if it was no. */
  private static final Duration NO = Duration.ofMinutes(1);

  /** How long libvirt is not asked again after it has given no answer. */
  private static final Duration BACKOFF = Duration.ofSeconds(5);

  /** For this long a result serves all guests with the same needs. */
  private static final Duration RECENT = Duration.ofSeconds(1);

  private static final FailoverObstacle UNRESPONSIVE =
      new FailoverObstacle("libvirt does not answer", "see why \"virsh list\" fails there");

  /** The port to libvirt. */
  @FunctionalInterface
  public interface Libvirt {
    /**
     * Runs a command of virsh that changes nothing, within a time limit.
     *
     * @param input what the command reads from {@code /dev/stdin}
     * @return empty if libvirt did not answer
     */
    Optional<Answer> ask(List<String> command, String input);
  }

  /**
   * What virsh has said.
   *
   * @param text its output and its errors
   */
  public record Answer(boolean isYes, String text) {
    String lastLine() {
      return text.strip()
          .lines()
          .reduce("", (_, line) -> line)
          .replaceFirst("^error: ((invalid argument|internal error): )?", "");
    }
  }

  private record Question(List<String> command, String input) {}

  private record Known(Answer answer, Optional<DomainCapabilities> capabilities, long until) {}

  private final Libvirt libvirt;
  private final LongSupplier nanos;
  private final Map<Question, Known> known = new HashMap<>();
  private long backoffUntil;

  /** The results of {@link #lacks(Emulation)}, which a round of checks needs for each guest. */
  private final Map<Emulation, Optional<FailoverObstacle>> recent = new HashMap<>();

  private long recentSince;

  /**
   * Creates an instance without cached answers.
   *
   * @param nanos a clock that never jumps
   */
  public Hypervisor(Libvirt libvirt, LongSupplier nanos) {
    this.libvirt = libvirt;
    this.nanos = nanos;
    this.backoffUntil = nanos.getAsLong();
    this.recentSince = backoffUntil;
  }

  /** Says why libvirt would refuse the machine type, the CPU or the displays of a guest. */
  Optional<FailoverObstacle> lacks(Emulation guest) {
    long now = nanos.getAsLong();
    if (now - recentSince >= RECENT.toNanos()) {
      recent.clear();
      recentSince = now;
    }
    return recent.computeIfAbsent(guest, this::findLack);
  }

  private Optional<FailoverObstacle> findLack(Emulation guest) {
    return judge(
            new Question(command("domcapabilities", "--emulatorbin", guest), ""),
            found ->
                found.answer().isYes()
                    ? found.capabilities().flatMap(has -> lacks(guest, has))
                    : obstacle(found.answer().lastLine(), "install the same QEMU on all hosts"))
        .or(() -> guest.cpu().isEmpty() ? Optional.empty() : lacksCpu(guest));
  }

  private static List<String> command(String verb, String emulatorOption, Emulation guest) {
    Stream<String> options =
        Stream.of(
            "--virttype=" + guest.type(),
            emulatorOption + "=" + guest.emulator(),
            "--arch=" + guest.arch(),
            "--machine=" + guest.machine());
    return Stream.concat(Stream.of(verb), options.filter(option -> !option.endsWith("="))).toList();
  }

  private static Optional<FailoverObstacle> lacks(Emulation guest, DomainCapabilities has) {
    if (has.mostVcpus() > 0 && guest.vcpus() > has.mostVcpus()) {
      return obstacle(
          "it has %d vCPUs, and at most %d are possible".formatted(guest.vcpus(), has.mostVcpus()),
          "");
    }
    return missing("display", guest.displays(), has.displays())
        .or(() -> missing("video model", guest.videoModels(), has.videoModels()));
  }

  private static Optional<FailoverObstacle> missing(
      String noun, List<String> needs, List<String> has) {
    return needs.stream()
        .filter(need -> !has.isEmpty() && !has.contains(need))
        .findFirst()
        .flatMap(
            need ->
                obstacle(
                    "QEMU lacks the " + noun + " " + need, "install the same QEMU on all hosts"));
  }

  /**
   * Says why this host cannot provide the guest's CPU model. Any other refusal by virsh is ignored,
   * because it means that libvirt cannot compare CPUs here, as on some architectures.
   */
  private Optional<FailoverObstacle> lacksCpu(Emulation guest) {
    List<String> command = new ArrayList<>(command("hypervisor-cpu-compare", "--emulator", guest));
    command.add("--file=/dev/stdin");
    String remedy = "give the guest a CPU model that all hosts have, or host-model";
    return judge(
        new Question(command, guest.cpu()),
        found -> {
          if (found.answer().text().contains("Unknown CPU")) {
            return obstacle(
                "libvirt does not know its CPU (" + found.answer().lastLine() + ")", remedy);
          }
          return guest.isCpuEnforced() && found.answer().text().contains(" is incompatible ")
              ? obstacle("the processor lacks features of its CPU model", remedy)
              : Optional.empty();
        });
  }

  /**
   * Returns an obstacle if libvirt has no secret with this UUID or usage. libvirt must be asked,
   * because ephemeral secrets have no file.
   */
  Optional<FailoverObstacle> lacksSecret(String name) {
    return judge(
        new Question(List.of("secret-list"), ""),
        found ->
            found
                    .answer()
                    .text()
                    .lines()
                    .map(line -> " " + line.strip() + " ")
                    .anyMatch(
                        line ->
                            line.startsWith(" " + name + " ") || line.endsWith(" " + name + " "))
                ? Optional.empty()
                : obstacle(
                    "secret " + name + " is not defined",
                    "define the secret on that host, with the same UUID and value"));
  }

  /** Returns an obstacle if libvirt has no active storage pool with this name. */
  Optional<FailoverObstacle> lacksPool(String name) {
    return judge(
        new Question(List.of("pool-list", "--name"), ""),
        found ->
            found.answer().text().lines().map(String::strip).anyMatch(name::equals)
                ? Optional.empty()
                : Optional.of(FailoverObstacle.inactivePool(name)));
  }

  private static Optional<FailoverObstacle> obstacle(String cause, String remedy) {
    return Optional.of(new FailoverObstacle(cause, remedy));
  }

  /**
   * Applies {@code verdict} to libvirt's answer to a question. An old answer is used while libvirt
   * gives no new one, as during its restart.
   */
  private Optional<FailoverObstacle> judge(
      Question question, Function<Known, Optional<FailoverObstacle>> verdict) {
    long now = nanos.getAsLong();
    Known last = known.get(question);
    if ((last == null || now - last.until() >= 0) && now - backoffUntil >= 0) {
      Optional<Answer> answer = libvirt.ask(question.command(), question.input());
      if (answer.isPresent()) {
        last = keep(question, answer.get());
      } else {
        backoffUntil = nanos.getAsLong() + BACKOFF.toNanos();
      }
    }
    return last == null ? Optional.of(UNRESPONSIVE) : verdict.apply(last);
  }

  private Known keep(Question question, Answer answer) {
    String verb = question.command().getFirst();
    boolean isLasting = answer.isYes() && !verb.endsWith("-list");
    long now = nanos.getAsLong();
    long until = now + (isLasting ? YES : NO).toNanos();
    Known next =
        verb.equals("domcapabilities") && answer.isYes()
            ? new Known(new Answer(true, ""), DomainCapabilities.parse(answer.text()), until)
            : new Known(answer, Optional.empty(), until);
    // Drop the answers that expired long ago, since no guest needs them any more.
    known.values().removeIf(old -> now - old.until() > YES.toNanos());
    known.put(question, next);
    return next;
  }
}
