// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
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
    Map<FirmwareKind, Integer> firmware = new EnumMap<>(FirmwareKind.class);
    for (FirmwareKind kind : FirmwareKind.values()) {
      text(archive, kind.part()).ifPresent(it -> firmware.put(kind, Integer.parseInt(it)));
    }
    Function<String, Optional<SimDefinition>> definition =
        key -> text(archive, key).map(it -> SimDefinition.parse(it, world));
    return new SimArchive(
        definition.apply(GuestArchive.RUNNING), definition.apply(GuestArchive.DEFINED), firmware);
  }

  private static Optional<String> text(GuestArchive archive, String part) {
    try {
      return archive.xml(part).map(it -> new String(it, StandardCharsets.UTF_8));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  GuestArchive packed() {
    Map<String, InputStream> parts = new TreeMap<>();
    running.ifPresent(it -> parts.put(GuestArchive.RUNNING, streamOf(it.text())));
    defined.ifPresent(it -> parts.put(GuestArchive.DEFINED, streamOf(it.text())));
    firmware.forEach((kind, value) -> parts.put(kind.part(), streamOf(value.toString())));
    try {
      return GuestArchive.of(parts);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static InputStream streamOf(String text) {
    return new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8));
  }
}
