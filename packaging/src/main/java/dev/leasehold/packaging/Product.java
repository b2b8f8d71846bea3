// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.linux.process.JvmOptions;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import java.util.zip.CRC32;

/** Writes all files that the packages install into the {@link Stage}. */
record Product(Path sources, Path target, Stage stage, Release release) {
  /** The directory with the product's private files. */
  static final String HOME = "/usr/lib/leasehold";

  /** The Java of the package leasehold-runtime. */
  static final String JRE = HOME + "/jre";

  private static final String DOC = "/usr/share/doc/leasehold";

  /**
   * Paths that the packages of sanlock and libvirt own if they are installed. Our files lie in
   * {@link #HOME}, and these paths become links to them. The deb package diverts the original
   * files, and the rpm package leaves existing paths alone.
   */
  static final List<String> SHARED_NAMES =
      List.of(
          "/usr/sbin/sanlock",
          "/usr/sbin/virt-sanlock-cleanup",
          "/usr/share/man/man8/sanlock.8.gz",
          "/usr/share/man/man8/virt-sanlock-cleanup.8.gz");

  /** Where Debian's packages put completion for zsh. */
  static final String DEBIANS_ZSH = "/usr/share/zsh/vendor-completions/_leasehold";

  void stageFiles() throws IOException, InterruptedException {
    Files.createDirectories(stage.at(HOME));
    RuntimeImage.make(stage.at(JRE));
    sbom(Control.RUNTIME, JRE, new Sbom(release).runtime());
    files();
    jar();
    documents();
    completion();
    for (String name : SHARED_NAMES) {
      Path fromFile = Path.of(name).relativize(Path.of(place(name)));
      stage.link(name, fromFile.subpath(1, fromFile.getNameCount()).toString());
    }
  }

  /**
   * Installs the jar and its SBOM, and writes the jar's checksum and the JVM's options into the
   * launcher scripts.
   */
  private void jar() throws IOException {
    Path jar = stage.at(HOME + "/leasehold.jar");
    Path repository = target.resolve("jars");
    List<Path> jars;
    try (Stream<Path> all = Files.walk(repository)) {
      jars = all.filter(file -> file.toString().endsWith(".jar")).sorted().toList();
    }
    ProductJar.merge(jars, jar, release.time());
    List<Path> libraries =
        jars.stream()
            .map(repository::relativize)
            .filter(file -> !file.startsWith("dev/leasehold"))
            .toList();
    sbom(Control.PROGRAM, HOME, new Sbom(release).program(libraries));
    CRC32 sum = new CRC32();
    sum.update(Files.readAllBytes(jar));
    for (String name : List.of("/usr/bin/leasehold", HOME + "/make-cache")) {
      stage.text(
          name,
          Files.readString(stage.at(name))
              .replace("@BUILD@", Long.toHexString(sum.getValue()))
              .replace("@COMMAND_OPTIONS@", String.join("\n      ", JvmOptions.COMMAND.list()))
              .replace("@DAEMON_OPTIONS@", String.join("\n      ", JvmOptions.DAEMON.list())));
    }
  }

  /** Writes an SBOM into the package, and a copy beside the package file. */
  private void sbom(Control control, String directory, String text) throws IOException {
    stage.text(directory + "/" + control.packageName + ".cdx.json", text);
    Files.writeString(
        target.resolve(control.packageName + "-" + release.version() + ".cdx.json"), text);
  }

  /** Copies the files that the list "install" names from the sources, unchanged. */
  private void files() throws IOException {
    for (String line : Files.readAllLines(packaging().resolve("install"))) {
      if (line.startsWith("#") || line.isBlank()) {
        continue;
      }
      String[] tokens = line.split(" +", -1);
      int name = tokens[0].lastIndexOf('/') + 1;
      Path directory = sources.resolve(tokens[0].substring(0, name));
      int copied = 0;
      try (DirectoryStream<Path> files =
          Files.newDirectoryStream(directory, tokens[0].substring(name))) {
        for (Path file : files) {
          stage.copy(file, tokens[1] + "/" + file.getFileName());
          copied++;
        }
      }
      if (copied == 0) {
        throw new IOException("there is no file " + tokens[0]);
      }
    }
  }

  private Path packaging() {
    return sources.resolve("packaging/src/main/files");
  }

  /** Where a file is installed: below {@link #HOME} if its path is one of the shared names. */
  private static String place(String path) {
    return SHARED_NAMES.contains(path) ? HOME + path.substring("/usr".length()) : path;
  }

  private void documents() throws IOException {
    for (Map.Entry<String, String> page : new ManPages(sources, release).all().entrySet()) {
      String section = page.getKey().substring(page.getKey().lastIndexOf('.') + 1);
      stage.compressed(
          place("/usr/share/man/man" + section + "/" + page.getKey() + ".gz"), page.getValue());
    }
    Path manual = stage.at(DOC);
    try (Stream<Path> files = Files.walk(manual)) {
      for (Path page : files.filter(file -> file.toString().endsWith(".md")).toList()) {
        Predicate<String> installed = name -> Files.exists(page.resolveSibling(name));
        Files.writeString(
            page, InstalledPage.of(manual.relativize(page), Files.readString(page), installed));
      }
    }
    for (Control control : Control.values()) {
      changelog(control.packageName);
    }
  }

  private void changelog(String name) throws IOException {
    stage.compressed(
        "/usr/share/doc/" + name + "/changelog.gz",
        """
        %s (%s) unstable; urgency=medium

          * See CHANGELOG.md in the sources.

         -- %s  %s
        """
            .formatted(
                name,
                release.version(),
                Control.MAINTAINER,
                DateTimeFormatter.ofPattern("EEE, dd MMM yyyy HH:mm:ss Z", Locale.ROOT)
                    .format(release.time().atOffset(ZoneOffset.UTC))));
  }

  private void completion() throws IOException {
    stage.text(
        "/usr/share/bash-completion/completions/leasehold",
        Completion.bash(packaging().resolve("completion/bash")));
    // Debian's zsh searches vendor-completions, and not site-functions.
    stage.link(DEBIANS_ZSH, "../site-functions/_leasehold");
  }
}
