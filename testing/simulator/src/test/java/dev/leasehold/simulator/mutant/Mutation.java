// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import java.io.IOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.CodeModel;
import java.lang.classfile.Instruction;
import java.lang.constant.ConstantDescs;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * Puts a mutant into effect for one test. Loading and JIT-compiling a copy of the project costs
 * several times as much as a run. So a mutant that changes only the bodies of methods is swapped
 * into the classes that this JVM has loaded, and no other test may run meanwhile.
 */
final class Mutation {

  private Mutation() {}

  /**
   * Lets a test use the {@link MutantEntry} of a mutant, and returns the test's result.
   *
   * @param mutated the mutant's class files, by binary name
   */
  static <T> T during(Map<String, byte[]> mutated, Function<UnaryOperator<String>, T> test)
      throws IOException {
    Optional<Map<String, byte[]>> originals = originalsOf(mutated);
    if (originals.isEmpty() || !HotSwap.replace(mutated)) {
      return test.apply(new MutantLoader(mutated).entry(MutantEntry.class));
    }
    try {
      return test.apply(new MutantEntry());
    } finally {
      restore(originals.get());
    }
  }

  private static void restore(Map<String, byte[]> originals) throws IOException {
    if (!HotSwap.replace(originals)) {
      throw new IllegalStateException("a mutant stays in " + originals.keySet());
    }
  }

  /**
   * Empty if the mutant adds a class or changes a static initializer, which would not run again.
   */
  private static Optional<Map<String, byte[]>> originalsOf(Map<String, byte[]> mutated) {
    Map<String, byte[]> originals = new HashMap<>();
    for (Map.Entry<String, byte[]> type : mutated.entrySet()) {
      Optional<byte[]> original = MutantLoader.original(type.getKey());
      if (original.isEmpty() || !initializer(original.get()).equals(initializer(type.getValue()))) {
        return Optional.empty();
      }
      originals.put(type.getKey(), original.get());
    }
    return Optional.of(originals);
  }

  private static List<String> initializer(byte[] classFile) {
    return ClassFile.of().parse(classFile).methods().stream()
        .filter(it -> it.methodName().equalsString(ConstantDescs.CLASS_INIT_NAME))
        .flatMap(it -> it.code().stream())
        .flatMap(CodeModel::elementStream)
        .filter(Instruction.class::isInstance)
        .map(Object::toString)
        .toList();
  }
}
