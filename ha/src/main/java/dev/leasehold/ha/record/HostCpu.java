// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The processor that a host gives to its guests, as that host publishes it in its offer. Immutable.
 *
 * @param type {@code kvm}, or {@code qemu} on a host without KVM
 * @param model libvirt's name of the nearest CPU model
 * @param disabled the features of that model that the host does not have
 * @param versions the features that the host has had since its boot, the present ones last. An
 *     update of QEMU can change them, but not for the guests that are running already
 * @param lacking the features of other hosts of which this host's libvirt has said that they are
 *     missing here. A feature whose name that libvirt does not know is not among them
 */
public record HostCpu(
    String type,
    String model,
    String vendor,
    List<String> disabled,
    List<Version> versions,
    List<String> lacking) {
  /** How many features a message names. */
  private static final int NAMED_FEATURES = 3;

  private static final String REMEDY =
      "\"leasehold check\" says which CPU model would suit all hosts";

  /**
   * The features of the QEMU processes that were started after a time.
   *
   * @param sinceTicks that time, in the unit of {@link RunId#startTicks}
   */
  public record Version(long sinceTicks, List<String> features) {}

  /** Returns the features that a guest would get now. */
  public List<String> features() {
    return versions.getLast().features();
  }

  /**
   * Returns the features that this host has given to a QEMU process. That holds after a migration
   * too: the new process shows the guest the processor of its new host.
   */
  public List<String> featuresOf(RunId process) {
    return versions.reversed().stream()
        .filter(it -> process.startTicks() == 0 || it.sinceTicks() <= process.startTicks())
        .findFirst()
        .orElse(versions.getFirst())
        .features();
  }

  /** Returns those of some features that this host lacks. */
  public List<String> missing(List<String> features) {
    return lacking.stream().filter(features::contains).toList();
  }

  /**
   * Says why a running guest cannot migrate live to this host.
   *
   * @param seenVendor the maker of the processor that the guest sees; empty if any maker will do
   * @param seen the features that the guest sees
   */
  public Optional<FailoverObstacle> obstacle(String seenVendor, List<String> seen) {
    if (!seenVendor.isEmpty() && !seenVendor.equals(vendor)) {
      return Optional.of(
          new FailoverObstacle(
              "the processor is made by %s, and the guest sees one by %s"
                  .formatted(vendor, seenVendor),
              ""));
    }
    List<String> missing = missing(seen);
    return missing.isEmpty()
        ? Optional.empty()
        : Optional.of(
            new FailoverObstacle(
                "the processor lacks features that the guest sees (" + named(missing) + ")",
                REMEDY));
  }

  /**
   * Says why no guest with the whole processor of another host can migrate live to this host.
   * Features that an update has added there since the boot do not count.
   */
  public Optional<FailoverObstacle> obstacleToGuestsOf(HostCpu source) {
    return type.equals(source.type)
        ? obstacle(source.vendor, source.versions.getFirst().features())
        : Optional.empty();
  }

  /** Names the first of some features, and counts the others. */
  public static String named(List<String> features) {
    return features.size() <= NAMED_FEATURES
        ? String.join(", ", features)
        : "%s and %d more"
            .formatted(
                String.join(", ", features.subList(0, NAMED_FEATURES)),
                features.size() - NAMED_FEATURES);
  }

  /** Adds the fields that {@link #in} reads. */
  public void putInto(Fields fields) {
    fields
        .put("cpu_type", type)
        .put("cpu_model", model)
        .put("cpu_vendor", vendor)
        .put("cpu_disabled", String.join(" ", disabled))
        .put("cpu_lacking", String.join(" ", lacking))
        .putItems(
            "cpu",
            versions.stream()
                .map(it ->
                    new Fields()
                        .put("since", it.sinceTicks())
                        .put("features", String.join(" ", it.features())))
                .toList());
  }

  /** Reads the processor of a host; empty if the host has published none. */
  public static Optional<HostCpu> in(Fields fields) throws DamagedRecordException {
    List<Version> versions =
        fields.items(
            "cpu", it -> new Version(it.get("since", Long::parseLong), words(it.text("features"))));
    return versions.isEmpty()
        ? Optional.empty()
        : Optional.of(
            new HostCpu(
                fields.text("cpu_type"),
                fields.text("cpu_model"),
                fields.text("cpu_vendor"),
                words(fields.text("cpu_disabled")),
                versions,
                words(fields.text("cpu_lacking"))));
  }

  private static List<String> words(String text) {
    return Stream.of(text.split(" ", -1)).filter(it -> !it.isEmpty()).map(String::intern).toList();
  }
}
