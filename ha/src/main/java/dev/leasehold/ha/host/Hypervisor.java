// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.libvirt.client.Capabilities;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.Cpu;
import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.LongSupplier;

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

  /**
   * How long it is cached that libvirt accepts a definition, and what it says about a feature of a
   * CPU. libvirt may log an error for each such question.
   */
  private static final Duration ACCEPTED = Duration.ofDays(1);

  /** How long libvirt is not asked again after it has given no answer. */
  private static final Duration BACKOFF = Duration.ofSeconds(5);

  /** For this long a result serves all guests with the same needs. */
  private static final Duration RECENT = Duration.ofSeconds(1);

  /** One question to libvirt. */
  @FunctionalInterface
  private interface Call<T> {
    T make() throws LibvirtException;
  }

  /**
   * An answer of libvirt.
   *
   * @param value empty if libvirt has refused the question
   * @param refusal why it has
   */
  private record Known<T>(Optional<T> value, String refusal, long until) {}

  /** The answers to one kind of question, by what was asked. */
  private final class Answers<T> {
    private final Map<Object, Known<T>> known = new HashMap<>();
    private final Function<T, Duration> lifetime;

    Answers(Function<T, Duration> lifetime) {
      this.lifetime = lifetime;
    }

    /**
     * Applies {@code verdict} to libvirt's answer. An old answer is used while libvirt gives no new
     * one, as during its restart.
     */
    Optional<FailoverObstacle> evaluate(
        Object question, Call<T> call, Function<Known<T>, Optional<FailoverObstacle>> verdict) {
      return answer(question, call)
          .map(verdict)
          .orElse(Optional.of(FailoverObstacle.LIBVIRT_UNRESPONSIVE));
    }

    /** Returns libvirt's answer; empty if libvirt has refused the question, or never answered. */
    Optional<T> value(Object question, Call<T> call) {
      return answer(question, call).flatMap(Known::value);
    }

    private Optional<Known<T>> answer(Object question, Call<T> call) {
      long now = nanos.getAsLong();
      Known<T> last = known.get(question);
      if ((last == null || now - last.until() >= 0) && now - backoffUntil >= 0) {
        // Drop the answers that expired long ago, since no guest needs them any more.
        known.values().removeIf(old -> now - old.until() > YES.toNanos());
        ask(call).ifPresent(answer -> known.put(question, answer));
      }
      return Optional.ofNullable(known.get(question));
    }

    private Optional<Known<T>> ask(Call<T> call) {
      try {
        T value = call.make();
        long until = nanos.getAsLong() + lifetime.apply(value).toNanos();
        return Optional.of(new Known<>(Optional.of(value), "", until));
      } catch (LibvirtException e) {
        if (!e.isRefusal()) {
          backoffUntil = nanos.getAsLong() + BACKOFF.toNanos();
          return Optional.empty();
        }
        String refusal = e.message().replaceFirst("^(invalid argument|internal error): ", "");
        return Optional.of(
            new Known<>(Optional.empty(), refusal, nanos.getAsLong() + NO.toNanos()));
      }
    }
  }

  private final Capabilities libvirt;
  private final LongSupplier nanos;
  private final Answers<DomainCapabilities> limits = new Answers<>(_ -> YES);
  private final Answers<Boolean> cpus = new Answers<>(has -> has ? YES : NO);
  private final Answers<List<String>> models = new Answers<>(_ -> YES);
  private final Answers<Boolean> lackedFeatures = new Answers<>(_ -> ACCEPTED);
  private final Answers<Set<String>> lists = new Answers<>(_ -> NO);
  private final Answers<Optional<String>> objections =
      new Answers<>(it -> it.isEmpty() ? ACCEPTED : NO);
  private long backoffUntil;

  /** The results of {@link #lacks(Emulation)}, which a round of checks needs for each guest. */
  private final Map<Emulation, Optional<FailoverObstacle>> recent = new HashMap<>();

  private long recentSince;

  /**
   * Creates an instance without cached answers.
   *
   * @param nanos a clock that never jumps
   */
  public Hypervisor(Capabilities libvirt, LongSupplier nanos) {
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
    return recent.computeIfAbsent(guest, this::findMissingCapability);
  }

  /** Says why libvirt would not accept the {@linkplain HostNeeds#hardware hardware} of a guest. */
  Optional<FailoverObstacle> refuses(String hardware) {
    return objections.evaluate(
        hardware,
        () -> libvirt.objectionTo(hardware),
        found ->
            found
                .value()
                .flatMap(it -> it)
                .flatMap(cause ->
                    obstacle(
                        "libvirt refuses its definition (" + cause + ")",
                        "install the same libvirt and QEMU on all hosts")));
  }

  private Optional<FailoverObstacle> findMissingCapability(Emulation guest) {
    return limits
        .evaluate(
            machineOf(guest),
            () -> libvirt.limits(guest),
            found ->
                found.value().isPresent()
                    ? lacks(guest, found.value().get())
                    : obstacle(found.refusal(), "install the same QEMU on all hosts"))
        .or(() -> guest.cpu().isEmpty() ? Optional.empty() : lacksCpu(guest));
  }

  private static List<String> machineOf(Emulation guest) {
    return List.of(guest.type(), guest.emulator(), guest.arch(), guest.machine());
  }

  private static Optional<FailoverObstacle> lacks(Emulation guest, DomainCapabilities has) {
    if (has.maxVcpus() > 0 && guest.vcpus() > has.maxVcpus()) {
      return obstacle(
          "it has %d vCPUs, and at most %d are possible".formatted(guest.vcpus(), has.maxVcpus()),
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
        .flatMap(need ->
            obstacle("QEMU lacks the " + noun + " " + need, "install the same QEMU on all hosts"));
  }

  /**
   * Says why this host cannot provide the guest's CPU model. Any other refusal is ignored, because
   * it means that libvirt cannot compare CPUs here, as on some architectures.
   */
  private Optional<FailoverObstacle> lacksCpu(Emulation guest) {
    String remedy = "give the guest a CPU model that all hosts have, or host-model";
    return cpus.evaluate(
        List.of(machineOf(guest), guest.cpu()),
        () -> libvirt.hasCpu(guest),
        found -> {
          if (found.refusal().contains("Unknown CPU")) {
            return obstacle("libvirt does not know its CPU (" + found.refusal() + ")", remedy);
          }
          return guest.isCpuEnforced() && !found.value().orElse(true)
              ? obstacle("the processor lacks features of its CPU model", remedy)
              : Optional.empty();
        });
  }

  /**
   * Returns the capabilities of the emulator that libvirt prefers.
   *
   * @param version libvirt is asked anew when this value changes
   */
  Optional<DomainCapabilities> defaults(Object version) {
    return limits.value(version, () -> libvirt.limits(Emulation.of("", "")));
  }

  /** Returns the features of a CPU model; empty if libvirt does not know that model. */
  Optional<List<String>> featuresOf(String model) {
    return models.value(model, () -> libvirt.featuresOf(model));
  }

  /**
   * Whether libvirt says that this host cannot give a feature to a guest. That is not so for a
   * feature whose name it does not know, because the processor may well have that feature.
   *
   * @param version libvirt is asked anew when this value changes
   */
  boolean lacksFeature(String type, String feature, Object version) {
    // libvirt needs a model, and each host has all of this one but vme.
    List<String> disabled = feature.equals("vme") ? List.of() : List.of("vme");
    Call<Boolean> call =
        () -> {
          try {
            Cpu least = new Cpu("486", "", List.of(feature), disabled);
            return !libvirt.hasCpu(Emulation.of(type, least.toXml()));
          } catch (LibvirtException e) {
            if (e.isRefusal()) {
              return false;
            }
            throw e;
          }
        };
    return lackedFeatures.value(List.of(feature, version), call).orElse(false);
  }

  /**
   * Returns an obstacle if libvirt has no secret with this UUID or usage. libvirt must be asked,
   * because ephemeral secrets have no file.
   */
  Optional<FailoverObstacle> lacksSecret(String name) {
    String remedy = "define the secret on that host, with the same UUID and value";
    FailoverObstacle missing = new FailoverObstacle("secret " + name + " is not defined", remedy);
    return unlessListed("secrets", libvirt::secrets, name, missing);
  }

  /** Returns an obstacle if libvirt has no active storage pool with this name. */
  Optional<FailoverObstacle> lacksPool(String name) {
    return unlessListed("pools", libvirt::activePools, name, FailoverObstacle.inactivePool(name));
  }

  private Optional<FailoverObstacle> unlessListed(
      String list, Call<Set<String>> call, String name, FailoverObstacle missing) {
    return lists.evaluate(
        list,
        call,
        found -> Optional.of(missing).filter(_ -> !found.value().orElse(Set.of()).contains(name)));
  }

  private static Optional<FailoverObstacle> obstacle(String cause, String remedy) {
    return Optional.of(new FailoverObstacle(cause, remedy));
  }
}
