// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ParkingRequestsTest {
  @Test
  void eachRequestIsUniqueAndEndsWithItsProcess(@TempDir Path directory) throws Exception {
    ParkingRequests requests = new ParkingRequests(directory);
    UUID guest = new UUID(1, 2);
    Process command = new ProcessBuilder("cat").start();
    try {
      String first = requests.make(guest, (int) command.pid());
      requests.withdraw(guest);
      assertThat(requests.find(guest)).isEmpty();
      String second = requests.make(guest, (int) command.pid());
      assertThat(second).isNotEqualTo(first);
      assertThat(requests.find(guest)).contains(second);
    } finally {
      command.destroyForcibly().waitFor();
    }
    assertThat(requests.find(guest)).isEmpty();
  }
}
