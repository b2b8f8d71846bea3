// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ServiceOptionsTest {
  private final DaemonOptions.Builder options = new DaemonOptions.Builder();

  private List<String> take(String variable, String text) {
    return ServiceOptions.take(Map.of(variable, text, "enabled", "1"), options);
  }

  @Test
  void whatCounts() {
    assertThat(take("SANLOCKOPTS", " -G disk  -e kvm3 -g 15 -w 0 ")).isEmpty();
    assertThat(options.build().text(DaemonOption.GNAME)).hasValue("disk");
    assertThat(options.build().text(DaemonOption.OUR_HOST_NAME)).hasValue("kvm3");
    assertThat(options.build().grace(60)).isEqualTo(15);
    assertThat(options.build().useWatchdog()).isFalse();
  }

  @Test
  void debiansDefaultTakesNobodysWatchdogAway() {
    assertThat(take("sanlock_opts", "-w 0"))
        .singleElement()
        .asString()
        .startsWith("sanlock_opts: -w does not count: it is Debian's default");
    assertThat(options.build().useWatchdog()).isTrue();
  }

  @Test
  void whatDoesNotCountIsNamed() {
    assertThat(take("SANLOCKOPTS", "-U sanlock -L 7 -o 5"))
        .containsExactly(
            "SANLOCKOPTS: -L does not count: see --log-level",
            "SANLOCKOPTS: -U does not count: set uname in /etc/sanlock/sanlock.conf if it is to act"
                + " as another user than root",
            "SANLOCKOPTS: -o counts for lockspaces that clients add; for libvirt's disks set"
                + " io_timeout in leasehold.conf");
    assertThat(options.build().number(DaemonOption.IO_TIMEOUT)).isEqualTo(5);
    assertThat(options.build().text(DaemonOption.UNAME)).isEmpty();
    assertThat(take("SANLOCKOPTS", "--new 1")).singleElement().asString().contains("--new");
    assertThat(take("SANLOCKOPTS", "-o five"))
        .containsExactly("SANLOCKOPTS: -o is \"five\", expected a number; it does not count");
  }
}
