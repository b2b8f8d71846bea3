// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.report.json.Json;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.node.ObjectNode;

/** The software bill of materials (SBOM) of a package, for scanners, in CycloneDX 1.6. */
record Sbom(Release release) {
  /**
   * The SBOM of the program's package.
   *
   * @param libraries the third-party jars in it, by their paths in a Maven repository
   */
  String program(List<Path> libraries) {
    List<ObjectNode> parts = new ArrayList<>();
    for (Path jar : libraries) {
      int depth = jar.getNameCount();
      String group = jar.subpath(0, depth - 3).toString().replace('/', '.');
      String name = jar.getName(depth - 3).toString();
      String version = jar.getName(depth - 2).toString();
      parts.add(component("library", "maven/" + group, name, version).put("group", group));
    }
    // Java has no version here: a scanner learns it from the package that contains Java.
    parts.add(
        Json.object()
            .put("type", "platform")
            .put("name", "openjdk")
            .put("description", "Not in here: the distribution's Java 25, or leasehold-runtime."));
    return document(Control.PROGRAM, parts);
  }

  /** The SBOM of the runtime package, which is a part of the JDK that runs this build. */
  String runtime() {
    String version = System.getProperty("java.version", "");
    String modules = String.join(", ", RuntimeImage.MODULES);
    ObjectNode java =
        component("platform", "generic/oracle", "openjdk", version)
            // Vulnerabilities of OpenJDK are listed under this name, whoever has built it.
            .put("cpe", "cpe:2.3:a:oracle:openjdk:" + version + ":*:*:*:*:*:*:*")
            .put("publisher", System.getProperty("java.vendor", ""))
            .put("description", "Build " + Runtime.version() + ": " + modules);
    return document(Control.RUNTIME, List.of(java));
  }

  private String document(Control control, List<ObjectNode> parts) {
    ObjectNode licence = Json.object().put("expression", control.licence);
    ObjectNode subject =
        component("application", "generic", control.packageName, release.projectVersion())
            .putPOJO("licenses", List.of(licence));
    ObjectNode metadata =
        Json.object().put("timestamp", release.time().toString()).putPOJO("component", subject);
    return Json.indented(
        Json.object()
            .put("bomFormat", "CycloneDX")
            .put("specVersion", "1.6")
            .put("version", 1)
            .putPOJO("metadata", metadata)
            .putPOJO("components", parts));
  }

  private static ObjectNode component(String type, String space, String name, String version) {
    return Json.object()
        .put("type", type)
        .put("name", name)
        .put("version", version)
        .put("purl", "pkg:" + space + "/" + name + "@" + version);
  }
}
