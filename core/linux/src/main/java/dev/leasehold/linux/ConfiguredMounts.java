// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The mounts that a host should have, according to fstab(5), the mount units of systemd and
 * libvirt's storage pools. If such a mount failed at boot, its mount point still exists as a local
 * directory. Nothing here touches the storage.
 */
public final class ConfiguredMounts {
  private static final List<String> UNITS =
      List.of("etc/systemd/system", "run/systemd/system", "run/systemd/generator");
  private static final String WHERE = "Where=";
  private static final String POOLS = "etc/libvirt/storage";

  /**
   * Matches a pool that libvirt mounts, in the form in which libvirt writes it. The group is its
   * mount point.
   */
  private static final Pattern MOUNTED_POOL =
      Pattern.compile("<pool type='(?:net)?fs'.*<target>\\s*<path>(/[^<]*)</path>");

  /** The file that configures each mount, by mount point. */
  private final Map<String, String> configured = new LinkedHashMap<>();

  private final Mounts mounted;

  /**
   * A configured mount that is not mounted.
   *
   * @param source the file that configures it
   */
  public record Missing(String point, String source) {
    /** Describes the missing mount for a message. */
    public String message() {
      return "nothing is mounted at " + point + ", for which " + source + " has a mount";
    }

    /** Returns the command that mounts it. */
    public String command() {
      return source.endsWith(".xml")
          ? "virsh pool-start " + source.replaceAll(".*/|[.]xml$", "")
          : "mount " + point;
    }
  }

  /**
   * Reads the configured and the actual mounts; a file that cannot be read counts as empty.
   *
   * @param root the directory that contains {@code /etc} and {@code /proc}
   */
  public ConfiguredMounts(Path root) {
    for (String line : ProcFile.linesOrEmpty(root.resolve("etc/fstab"))) {
      String[] fields = line.strip().split("\\s+", -1);
      if (fields.length > 2 && !fields[0].startsWith("#") && fields[1].startsWith("/")) {
        configured.putIfAbsent(plainPath(Mounts.plain(fields[1])), "/etc/fstab");
      }
    }
    UNITS.forEach(directory -> readUnits(root, directory));
    readPools(root);
    mounted = Mounts.below(root);
  }

  private void readPools(Path root) {
    for (Path pool : ProcFile.entries(root.resolve(POOLS), "*.xml")) {
      Matcher point = MOUNTED_POOL.matcher(String.join("", ProcFile.linesOrEmpty(pool)));
      if (point.find()) {
        configured.putIfAbsent(plainPath(point.group(1)), "/" + POOLS + "/" + pool.getFileName());
      }
    }
  }

  private void readUnits(Path root, String directory) {
    for (Path unit : ProcFile.entries(root.resolve(directory), "*.mount")) {
      String source = "/" + directory + "/" + unit.getFileName();
      ProcFile.linesOrEmpty(unit).stream()
          .filter(line -> line.startsWith(WHERE + "/"))
          .map(line -> plainPath(line.substring(WHERE.length()).strip()))
          .forEach(point -> configured.putIfAbsent(point, source));
    }
  }

  private static String plainPath(String path) {
    return Path.of(path).normalize().toString();
  }

  /**
   * The configured mount above a directory, if that mount is missing.
   *
   * @param directory absolute, without links
   */
  public Optional<Missing> missingAbove(String directory) {
    if (mounted.byId().isEmpty()) {
      return Optional.empty(); // The mount table could not be read.
    }
    for (Path point = Path.of(directory); point != null; point = point.getParent()) {
      String path = point.toString();
      // An autofs entry is only the placeholder of a mount that did not happen.
      boolean isPresent =
          mounted.at(path).filter(mount -> !mount.type().equals("autofs")).isPresent();
      if (isPresent) {
        return Optional.empty();
      }
      String source = configured.get(path);
      if (source != null) {
        return Optional.of(new Missing(path, source));
      }
    }
    return Optional.empty();
  }
}
