// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which addresses a host publishes if it has more than there is room for. */
class WitnessAddressesTest {
  @TempDir Path sysfs;

  private final Map<String, List<InetAddress>> interfaces = new HashMap<>();

  private void add(String name, String entry, String... addresses) throws IOException {
    Files.createDirectories(sysfs.resolve(name).resolve(entry));
    interfaces.put(name, Stream.of(addresses).map(InetAddress::ofLiteral).toList());
  }

  private void stack(String upper, String lower) throws IOException {
    Files.createSymbolicLink(sysfs.resolve(upper).resolve("lower_" + lower), Path.of("..", lower));
  }

  @Test
  void bridgesOfContainersDoNotDisplaceTheBridgeOfTheHost() throws IOException {
    for (int i = 0; i < 9; i++) {
      add("veth" + i, "queues", "fe80::1");
      add("br-0123456789a" + i, "bridge", "172.2" + i + ".0.1");
      stack("br-0123456789a" + i, "veth" + i);
    }
    add("lo", "queues", "127.0.0.1");
    add("virbr0", "bridge", "192.168.122.1");
    add("eth0", "device");
    add("bond0", "bonding");
    add("br0", "bridge", "192.168.1.5");
    add("wg0", "queues", "10.9.0.5");
    stack("bond0", "eth0");
    stack("br0", "bond0");

    assertThat(WitnessAddresses.choose(interfaces, sysfs))
        .startsWith("192.168.1.5", "10.9.0.5")
        .doesNotContain("127.0.0.1", "192.168.122.1")
        .hasSize(8);
  }

  @Test
  void manyAddressesOfOneInterfaceDoNotDisplaceAnotherPath() throws IOException {
    add(
        "eth0",
        "device",
        IntStream.range(1, 10).mapToObj(i -> "10.0.0." + i).toArray(String[]::new));
    add("eth1", "device", "2001:db8::5");

    assertThat(WitnessAddresses.choose(interfaces, sysfs))
        .startsWith("10.0.0.1", "[2001:db8:0:0:0:0:0:5]");
  }
}
