// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.console.json.Json;
import dev.leasehold.console.json.JsonWriter;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The software bill of materials (SBOM) of a package, for scanners, in CycloneDX 1.6. */
record Sbom(Release release) {
  /**
   * The SBOM of the program's package.
   *
   * @param libraries the third-party jars in it, by their paths in a Maven repository
   */
  String program(List<Path> libraries) {
    List<Json> parts = new ArrayList<>();
    for (Path jar : libraries) {
      int depth = jar.getNameCount();
      String group = jar.subpath(0, depth - 3).toString().replace('/', '.');
      String name = jar.getName(depth - 3).toString();
      String version = jar.getName(depth - 2).toString();
      parts.add(component("library", "maven/" + group, name, version).put("group", group));
    }
    // Java has no version here: a scanner learns it from the package that contains Java.
    parts.add(
        new Json()
            .put("type", "platform")
            .put("name", "openjdk")
            .put("description", "Not in here: the distribution's Java 25, or leasehold-runtime."));
    return document(Control.PROGRAM, parts);
  }

  /** The SBOM of the runtime package, which is a part of the JDK that runs this build. */
  String runtime() {
    String version = System.getProperty("java.version", "");
    String modules = String.join(", ", RuntimeImage.MODULES);
    Json java =
        component("platform", "generic/oracle", "openjdk", version)
            // Vulnerabilities of OpenJDK are listed under this name, whoever has built it.
            .put("cpe", "cpe:2.3:a:oracle:openjdk:" + version + ":*:*:*:*:*:*:*")
            .put("publisher", System.getProperty("java.vendor", ""))
            .put("description", "Build " + Runtime.version() + ": " + modules);
    return document(Control.RUNTIME, List.of(java));
  }

  private String document(Control control, List<Json> parts) {
    Json licence = new Json().put("expression", control.licence);
    Json subject =
        component("application", "generic", control.packageName, release.projectVersion())
            .put("licenses", List.of(licence));
    Json metadata =
        new Json().put("timestamp", release.time().toString()).put("component", subject);
    return JsonWriter.render(
        new Json()
            .put("bomFormat", "CycloneDX")
            .put("specVersion", "1.6")
            .put("version", 1)
            .put("metadata", metadata)
            .put("components", parts));
  }

  private static Json component(String type, String space, String name, String version) {
    return new Json()
        .put("type", type)
        .put("name", name)
        .put("version", version)
        .put("purl", "pkg:" + space + "/" + name + "@" + version);
  }
}
