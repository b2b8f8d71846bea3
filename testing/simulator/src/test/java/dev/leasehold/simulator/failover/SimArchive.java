// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import java.nio.charset.StandardCharsets;
import java.util.EnumMap;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;

/**
 * The content of a guest's archive in the simulator. The controllers never look into an archive.
 *
 * @param firmware the recorded state of each file: a number that the guest has written
 */
record SimArchive(
    Optional<SimDefinition> running,
    Optional<SimDefinition> defined,
    Map<FirmwareKind, Integer> firmware) {

  static SimArchive of(GuestArchive archive, World world) {
    Map<String, String> fields = new TreeMap<>();
    new String(archive.bytes(), StandardCharsets.UTF_8)
        .lines()
        .map(line -> line.split("=", 2))
        .forEach(it -> fields.put(it[0], it[1]));
    Map<FirmwareKind, Integer> firmware = new EnumMap<>(FirmwareKind.class);
    for (FirmwareKind kind : FirmwareKind.values()) {
      Optional.ofNullable(fields.get(kind.part()))
          .ifPresent(it -> firmware.put(kind, Integer.parseInt(it)));
    }
    Function<String, Optional<SimDefinition>> definition =
        key -> Optional.ofNullable(fields.get(key)).map(it -> SimDefinition.parse(it, world));
    return new SimArchive(definition.apply("running"), definition.apply("defined"), firmware);
  }

  GuestArchive packed() {
    StringBuilder text = new StringBuilder();
    running.ifPresent(it -> text.append("running=").append(it.text()).append('\n'));
    defined.ifPresent(it -> text.append("defined=").append(it.text()).append('\n'));
    firmware.forEach(
        (kind, value) -> text.append(kind.part()).append('=').append(value).append('\n'));
    return new GuestArchive(text.toString().getBytes(StandardCharsets.UTF_8));
  }
}
