// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.Needs;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.opentest4j.TestAbortedException;

/**
 * The Linux guest of {@code testing/lab/ledger.sh}. It appends records to a file on ext4, and
 * acknowledges each on its serial console after the fsync.
 */
final class Ledger {
  private static final Path SCRIPT =
      Path.of(System.getProperty("leasehold.root"), "testing", "lab", "ledger.sh");

  private Ledger() {}

  /** Skips the test unless the guest can be made. The first call on a machine fetches a kernel. */
  static void require() {
    Needs.compiler();
    Needs.programs("qemu-system-x86_64", "qemu-img", "mkfs.ext4", "cpio", "xz");
    if (Needs.find("apt-get").isEmpty() || !"amd64".equals(System.getProperty("os.arch"))) {
      throw new TestAbortedException("needs apt-get and an amd64 machine");
    }
    Programs.Result kernel = run("kernel");
    if (kernel.status() != 0) {
      throw new TestAbortedException("needs the kernel of Debian 13: " + kernel.output());
    }
  }

  /** Writes the files whose names are this prefix with .kernel, .initrd and .img. */
  static void make(Path prefix) {
    succeed("make", prefix);
  }

  static String kernelOptions() {
    return succeed("options");
  }

  /** Counts the records that the guest has acknowledged in a log of its console. */
  static int records(Path console) {
    return Integer.parseInt(succeed("count", console));
  }

  /** Checks an image, to which no guest may write meanwhile, against the logs of the console. */
  static Programs.Result audit(Path image, Path... consoles) {
    return run("audit", Stream.concat(Stream.of(image), Stream.of(consoles)).toArray(Path[]::new));
  }

  private static String succeed(String command, Path... files) {
    Programs.Result result = run(command, files);
    assertThat(result.status()).as(result.output()).isZero();
    return result.output().strip();
  }

  private static Programs.Result run(String command, Path... files) {
    List<String> line =
        Stream.concat(Stream.of(SCRIPT.toString(), command), Stream.of(files).map(Path::toString))
            .toList();
    return Programs.run(Map.of(), line);
  }
}
