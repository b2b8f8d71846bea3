// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.kernel.Invariant;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Demands a mutant for each invariant, as proof that its check can fail. {@link MutantsTest} plays
 * those mutants.
 */
class InvariantsTest {
  private static final List<String> NAMES =
      Stream.of(Invariant.values()).map(Invariant::toString).toList();

  @Test
  void someMutantViolatesEachInvariant() {
    assertThat(Mutants.all().stream().map(Mutant::expected).distinct()).containsAll(NAMES);
  }

  @Test
  void theDocumentExplainsEachInvariant() {
    assertThat(Path.of(System.getProperty("leasehold.root"), "docs/internals/simulator.md"))
        .content()
        .contains(NAMES.stream().map(it -> "`" + it + "`").toList());
  }
}
