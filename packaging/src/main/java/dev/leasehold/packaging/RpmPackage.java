// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.eclipse.packager.rpm.FileFlags;
import org.eclipse.packager.rpm.RpmTag;
import org.eclipse.packager.rpm.RpmVersion;
import org.eclipse.packager.rpm.build.BuilderContext;
import org.eclipse.packager.rpm.build.BuilderOptions;
import org.eclipse.packager.rpm.build.DigestAlgorithm;
import org.eclipse.packager.rpm.build.FileInformation;
import org.eclipse.packager.rpm.build.RpmBuilder;
import org.eclipse.packager.rpm.coding.PayloadCoding;
import org.eclipse.packager.rpm.deps.RpmDependencyFlags;
import org.eclipse.packager.rpm.header.Header;

/** Builds an .rpm package from the {@link Stage}, with Eclipse Packager. */
record RpmPackage(Path sources, Stage stage, Release release, Control control) {
  /** Directories of the product itself; all others belong to the system. */
  private static final List<String> OWN =
      List.of(
          Product.HOME,
          "/usr/share/cockpit/leasehold",
          "/usr/share/doc/leasehold",
          "/usr/share/doc/leasehold-runtime",
          "/usr/share/leasehold",
          "/etc/leasehold");

  /** Files that only Debian uses. */
  private static final List<String> LEFT_OUT =
      List.of(
          "/usr/share/lintian",
          "/usr/share/doc/leasehold/changelog.gz",
          "/usr/share/doc/leasehold-runtime/changelog.gz",
          Product.DEBIANS_ZSH);

  /** The distribution's Java package. */
  private static final String JAVA = "java-25-openjdk-headless";

  /** Writes the package into a directory, and returns its file. */
  Path write(Path directory) throws IOException {
    RpmVersion version = new RpmVersion(release.version(), "1");
    String machine = control == Control.PROGRAM ? "noarch" : release.machine().rpm();
    Path file = directory.resolve(control.packageName + "-" + version + "." + machine + ".rpm");
    Files.deleteIfExists(file);
    BuilderOptions options = new BuilderOptions();
    options.setPayloadCoding(PayloadCoding.GZIP);
    options.setFileDigestAlgorithm(DigestAlgorithm.SHA256);
    options.setOpenOptions(
        new java.nio.file.OpenOption[] {StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE});
    try (RpmBuilder builder =
        new RpmBuilder(control.packageName, version, machine, file, options)) {
      describe(builder);
      builder.addProvides(control.packageName, "" + builder.getVersion(), RpmDependencyFlags.EQUAL);
      builder.setPreInstallationScript(Files.readString(sources.resolve(Control.BEFORE_UPGRADE)));
      if (control == Control.PROGRAM) {
        depend(builder);
        builder.setPostInstallationScript(read("post"));
        builder.setPreRemoveScript(read("preun"));
        builder.setPostRemoveScript(read("postun"));
      } else {
        builder.addRequirement("libc.so.6(GLIBC_2.17)(64bit)", "");
      }
      builder.setHeaderCustomizer(header -> {
        int time = (int) release.time().getEpochSecond();
        header.putInt(RpmTag.BUILDTIME, time);
        header.putInt(RpmTag.CHANGELOG_TIMESTAMP, time);
        header.putStringArray(
            RpmTag.CHANGELOG_AUTHOR, Control.MAINTAINER + " - " + release.version() + "-1");
        header.putStringArray(RpmTag.CHANGELOG_TEXT, "- See CHANGELOG.md in the sources.");
        if (control == Control.PROGRAM) {
          triggers(header);
        }
      });
      files(builder.newContext());
      builder.build();
    }
    return file;
  }

  private void describe(RpmBuilder builder) {
    RpmBuilder.PackageInformation information = builder.getInformation();
    String summary = control.summary;
    information.setSummary(Character.toUpperCase(summary.charAt(0)) + summary.substring(1));
    information.setDescription(control.description.strip().replace("\n.\n", "\n\n"));
    information.setLicense(control.licence);
    information.setGroup("System Environment/Daemons");
    information.setVendor("Leasehold");
    information.setPackager(Control.MAINTAINER);
    information.setBuildHost("build");
    information.setSourcePackage("leasehold-" + builder.getVersion() + ".src.rpm");
  }

  private void depend(RpmBuilder builder) {
    builder.addRequirement("(" + JAVA + " or leasehold-runtime >= " + release.version() + ")", "");
    builder.addRequirement(
        "rpmlib(RichDependencies)",
        "4.12.0-1",
        RpmDependencyFlags.RPMLIB,
        RpmDependencyFlags.LESS,
        RpmDependencyFlags.EQUAL);
    // This makes dnf prefer the distribution's Java, and install it even beside leasehold-runtime.
    builder.addRecommends(JAVA, "");
    builder.addSuggests("cockpit", "");
    builder.addSuggests("cockpit-machines", "");
    builder.addRequirement("/bin/sh", "", RpmDependencyFlags.INTERPRETER);
    builder.addRequirement(
        "config(leasehold)", "" + builder.getVersion(), RpmDependencyFlags.EQUAL);
    builder.addProvides("config(leasehold)", "" + builder.getVersion(), RpmDependencyFlags.EQUAL);
    // libvirt's plugin, VDSM and lvmlockd require "sanlock". sanlock's own package may
    // stay installed, since it brings wdmd. The units and a lock keep the two daemons
    // from running together.
    builder.addProvides("sanlock", "3.8.5", RpmDependencyFlags.EQUAL);
  }

  /** Runs make-cache whenever a Java that Leasehold can use is installed, updated or removed. */
  private static void triggers(Header<RpmTag> header) {
    int in = RpmDependencyFlags.encode(EnumSet.of(RpmDependencyFlags.TRIGGER_IN));
    int gone = RpmDependencyFlags.encode(EnumSet.of(RpmDependencyFlags.TRIGGER_POSTUN));
    String runtime = Control.RUNTIME.packageName;
    String script = Product.HOME + "/make-cache restart";
    header.putStringArray(RpmTag.TRIGGER_NAME, JAVA, JAVA, runtime, runtime);
    header.putStringArray(RpmTag.TRIGGER_VERSION, "", "", "", "");
    header.putInt(RpmTag.TRIGGER_FLAGS, in, gone, in, gone);
    header.putInt(RpmTag.TRIGGER_INDEX, 0, 1, 0, 1);
    header.putStringArray(RpmTag.TRIGGER_SCRIPTS, script, script);
    header.putStringArray(RpmTag.TRIGGERSCRIPT_PROG, "/bin/sh", "/bin/sh");
  }

  private String read(String script) throws IOException {
    return Files.readString(sources.resolve("packaging/src/main/files/rpm").resolve(script));
  }

  private void files(BuilderContext context) throws IOException {
    for (Stage.Entry entry : stage.entries(control)) {
      String path = entry.path();
      if (Product.SHARED_NAMES.contains(path)
          || LEFT_OUT.stream().anyMatch(Path.of(path)::startsWith)) {
        continue; // the install script creates the links whose paths are free
      }
      if (entry.link().isPresent()) {
        context.addSymbolicLink(path, entry.link().get(), (_, _, _) -> information(entry));
      } else if (!entry.isDirectory()) {
        context.addFile(path, entry.file(), (_, _, _) -> information(entry));
      } else if (OWN.stream().anyMatch(Path.of(path)::startsWith)) {
        context.addDirectory(path, (_, _, _) -> information(entry));
      }
    }
  }

  private FileInformation information(Stage.Entry entry) {
    FileInformation information = new FileInformation();
    information.setTimestamp(release.time());
    information.setUser("root");
    information.setGroup("root");
    // Shared libraries: executable on RPM systems, not on Debian's.
    boolean library = entry.path().endsWith(".so");
    information.setMode((short) (library ? 0755 : entry.mode()));
    information.setFileFlags(flags(entry.path()));
    return information;
  }

  private static Set<FileFlags> flags(String path) {
    if (path.equals(Control.CONFIGURATION)) {
      return EnumSet.of(FileFlags.CONFIGURATION, FileFlags.NOREPLACE);
    }
    if (path.startsWith("/usr/share/doc/") || path.contains("/share/man/")) {
      return EnumSet.of(FileFlags.DOC);
    }
    return EnumSet.noneOf(FileFlags.class);
  }
}
