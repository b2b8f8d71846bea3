// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.vafer.jdeb.Console;
import org.vafer.jdeb.DataConsumer;
import org.vafer.jdeb.DebMaker;
import org.vafer.jdeb.PackagingException;
import org.vafer.jdeb.shaded.commons.compress.archivers.tar.TarArchiveEntry;
import org.vafer.jdeb.shaded.commons.compress.archivers.tar.TarConstants;

/** Builds a .deb package from the {@link Stage}, with jdeb. */
record DebPackage(Path sources, Stage stage, Release release, Control control) {
  /** Writes the package into a directory, and returns its file. */
  Path write(Path directory) throws IOException {
    Path deb =
        directory.resolve(control.packageName + "_" + release.version() + "_" + machine() + ".deb");
    Path files = Files.createDirectories(directory.resolve("deb-" + control.packageName));
    Files.writeString(files.resolve("control"), fields());
    String preinst = Files.readString(sources.resolve(Control.BEFORE_UPGRADE));
    if (control == Control.PROGRAM) {
      Path packaging = sources.resolve("packaging/src/main/files/deb");
      preinst += "\n" + Files.readString(packaging.resolve("preinst"));
      for (String name : List.of("postinst", "prerm", "postrm", "triggers")) {
        Files.writeString(files.resolve(name), Files.readString(packaging.resolve(name)));
      }
    }
    Files.writeString(files.resolve("preinst"), preinst);
    DebMaker maker = new DebMaker(new Quiet(), List.of(this::produce), List.of());
    maker.setControl(files.toFile());
    maker.setDeb(deb.toFile());
    // Not xz, which takes a minute in Java and saves only a tenth: most files are compressed.
    maker.setCompression("gzip");
    maker.setTarLongFileMode("posix");
    maker.setOutputTimestampMs(release.time().toEpochMilli());
    try {
      maker.validate();
      maker.makeDeb();
    } catch (PackagingException e) {
      throw new IOException("jdeb", e);
    }
    return deb;
  }

  private String machine() {
    return control == Control.PROGRAM ? "all" : release.machine().debian();
  }

  /** The distribution's Java is recommended too, so that apt installs it beside the bundled one. */
  private String relations() {
    return switch (control) {
      case PROGRAM ->
          """
          Depends: openjdk-25-jre-headless | leasehold-runtime (>= %s)
          Recommends: iproute2, openjdk-25-jre-headless
          Suggests: libvirt-daemon-system, cockpit, cockpit-machines\
          """
              .formatted(release.version());
      case RUNTIME -> "Depends: libc6 (>= 2.28), zlib1g";
    };
  }

  /** The text of the control file, to which jdeb adds the installed size. */
  private String fields() {
    String indented = " " + control.description.strip().replace("\n", "\n ");
    return """
    Package: %s
    Version: %s
    Section: admin
    Priority: optional
    Architecture: %s
    Maintainer: %s
    %s
    Description: %s
    %s
    """
        .formatted(
            control.packageName,
            release.version(),
            machine(),
            Control.MAINTAINER,
            relations(),
            control.summary,
            indented);
  }

  private void produce(DataConsumer consumer) throws IOException {
    for (Stage.Entry entry : stage.entries(control)) {
      // The script postinst creates this file instead, and says why it is no conffile.
      if (entry.path().equals(Control.CONFIGURATION)) {
        continue;
      }
      try {
        produce(consumer, entry);
      } catch (IOException | RuntimeException e) {
        // Print the exception, because jdeb would hide it behind one of its own.
        System.err.println(entry.path() + ": " + e);
        throw e;
      }
    }
  }

  private void produce(DataConsumer consumer, Stage.Entry entry) throws IOException {
    String name = "." + entry.path();
    if (entry.link().isPresent()) {
      TarArchiveEntry link = new TarArchiveEntry(name, TarConstants.LF_SYMLINK);
      link.setLinkName(entry.link().get());
      consumer.onEachLink(own(link, entry.mode()));
    } else if (entry.isDirectory()) {
      consumer.onEachDir(own(new TarArchiveEntry(name + "/", true), entry.mode()));
    } else {
      TarArchiveEntry file = new TarArchiveEntry(name, true);
      file.setSize(Files.size(entry.file()));
      try (InputStream in = Files.newInputStream(entry.file())) {
        consumer.onEachFile(in, own(file, entry.mode()));
      }
    }
  }

  private TarArchiveEntry own(TarArchiveEntry entry, int mode) {
    entry.setIds(0, 0);
    entry.setNames("root", "root");
    entry.setMode(mode);
    entry.setModTime(release.time().toEpochMilli());
    return entry;
  }

  private static final class Quiet implements Console {
    @Override
    public void debug(String message) {}

    @Override
    public void info(String message) {}

    @Override
    public void warn(String message) {
      System.err.println("jdeb: " + message);
    }
  }
}
