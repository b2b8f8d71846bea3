// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.port.Watchdog;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class AutoWatchdogTest {
  private final List<String> done = new ArrayList<>();
  private final List<String> said = new ArrayList<>();
  private boolean wdmd;
  private boolean device;
  private boolean refuses;
  private boolean hasLostDevice;

  /** Writes down what is done to it. */
  private final class Written implements Watchdog {
    private final String name;

    Written(String name) {
      this.name = name;
    }

    @Override
    public boolean protects() {
      return !(hasLostDevice && name.equals("device"));
    }

    @Override
    public String description() {
      return name;
    }

    @Override
    public Watchdog.Test open(String lockspace) throws WatchdogException {
      if (refuses) {
        throw new WatchdogException(name + " refuses the timeout");
      }
      done.add(name + " open " + lockspace);
      return new Watchdog.Test() {
        @Override
        public void live(long renewalSeconds, long expireSeconds) {
          done.add(name + " live " + expireSeconds);
        }

        @Override
        public void clear() {
          done.add(name + " clear");
        }

        @Override
        public void close() {
          done.add(name + " close");
        }
      };
    }
  }

  private AutoWatchdog watchdog() {
    return new AutoWatchdog(
        new Written("wdmd"),
        () -> wdmd,
        new Written("device"),
        () -> device,
        (protects, words) -> said.add(words));
  }

  @Test
  void wdmdFirstThenTheDevice() throws Exception {
    wdmd = true;
    device = true;
    AutoWatchdog watchdog = watchdog();
    watchdog.open("A").close();
    wdmd = false;
    watchdog.open("B").close();
    assertThat(done).containsExactly("wdmd open A", "wdmd close", "device open B", "device close");
    assertThat(said)
        .containsExactly("this host has a watchdog: wdmd", "this host has a watchdog: device");
  }

  @Test
  void whatComesLaterGuardsWhatIsJoinedAlready() throws Exception {
    AutoWatchdog watchdog = watchdog();
    assertThat(said).singleElement().asString().startsWith("NO WATCHDOG");
    assertThat(watchdog.protects()).isFalse();
    try (Watchdog.Test test = watchdog.open("A")) {
      test.live(1, 81);
      assertThat(done).isEmpty();
      wdmd = true;
      test.live(21, 101);
      test.live(41, 121);
      assertThat(watchdog.protects()).isTrue();
      test.clear();
    }
    assertThat(said).last().isEqualTo("this host has a watchdog: wdmd");
    assertThat(done)
        .containsExactly(
            "wdmd open A", "wdmd live 101", "wdmd live 121", "wdmd clear", "wdmd close");
  }

  /** The resumed tests of the device guard nothing, and wdmd does not know them. */
  @Test
  void wdmdThatHasTakenTheDeviceFromResumedLockspacesDoesNotProtect() {
    wdmd = true;
    AutoWatchdog watchdog = watchdog();
    hasLostDevice = true;
    assertThat(watchdog.protects()).isFalse();
  }

  @Test
  void aWatchdogThatComesLaterAndRefusesTheTestDoesNotProtect() throws Exception {
    AutoWatchdog watchdog = watchdog();
    try (Watchdog.Test test = watchdog.open("A")) {
      device = true;
      refuses = true;
      assertThatThrownBy(() -> test.live(1, 81)).hasMessage("device refuses the timeout");
      assertThat(watchdog.protects()).isFalse();
      assertThat(said).singleElement().asString().startsWith("NO WATCHDOG");

      refuses = false;
      test.live(21, 101);
      assertThat(watchdog.protects()).isTrue();
    }
  }
}
