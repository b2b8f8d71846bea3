// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.dump;

import dev.leasehold.cluster.config.Values;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.AreaReader;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.report.json.Json;
import java.nio.file.Path;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import tools.jackson.databind.JsonNode;

/** {@code leasehold dump FILE}: shows the records of a lease area as they are on the disk. */
@Command(
    name = "dump",
    header = "show every record of a lease file or lockspace",
    description =
        """
        Shows the records of the lockspace, lease or resource index in FILE (a file or
        a block device) as they are on disk, and says what is wrong with each record
        that fails a check. Records that were never used are left out. Nothing is
        written.
        """,
    footer =
        """
          leasehold dump /srv/leases/__LIBVIRT__DISKS__
              Shows which host ids were used, by whom, and when each was last renewed.
          leasehold dump --json --offset 1048576 /dev/vg0/leases
              Shows the second 1 MiB area of a logical volume for a program to read.
        """)
public final class DumpCommand extends Subcommand {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  @Option(
      names = "--offset",
      paramLabel = "BYTES",
      description = "The offset of the area in FILE. Default: 0.")
  String offsetText = "0";

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Parameters(index = "0", paramLabel = "FILE")
  String file = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    String mistake = "--offset " + offsetText + ": expected bytes, or a size with K, M or G";
    long offset = Values.size(offsetText, 1).orElseThrow(() -> new UsageException(mistake));
    Bounds.check("--offset", offset, 0, Long.MAX_VALUE / 2, "bytes");
    if (offset % 512 != 0) {
      throw new UsageException(
          "--offset " + offset + ": an area starts at a multiple of 512 bytes");
    }
    Path path = Path.of(file).toAbsolutePath();
    try (AreaReader reader = AreaReader.open(HostPorts.storage(), path.toString(), TIMEOUT)) {
      JsonNode dump = Json.tree(new AreaDump(reader, offset).make());
      terminal.print(json ? Json.indented(dump) : TextWriter.render(dump));
    }
    return ExitCode.OK.number();
  }
}
