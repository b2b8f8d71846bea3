// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

/**
 * What a simulated guest is started with.
 *
 * @param memory in units of which a host has a handful
 * @param loader the guest's firmware
 */
record SimDefinition(Vm guest, String name, long memory, String loader) {

  SimDefinition named(String other) {
    return new SimDefinition(guest, other, memory, loader);
  }

  String xml() {
    return "<domain><memory>%d</memory></domain>".formatted(memory * 1024);
  }

  String text() {
    return guest.number() + "," + name + "," + memory + "," + loader;
  }

  static SimDefinition parse(String text, World world) {
    String[] parts = text.split(",", -1);
    return new SimDefinition(
        world.guests().get(Integer.parseInt(parts[0])),
        parts[1],
        Long.parseLong(parts[2]),
        parts[3]);
  }
}
