// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/**
 * The functions of Ceph's librbd and librados, called by name. QEMU uses the same libraries, so a
 * host with RBD disks has them, whereas it may lack Ceph's commands.
 *
 * <p>Arguments are passed as in {@link NativeFunction}. That class cannot serve here: these
 * functions have up to nine parameters, and return the negative errno by themselves.
 */
public final class CephCalls {
  private final SymbolLookup library;

  private CephCalls(SymbolLookup library) {
    this.library = library;
  }

  /** Loads the libraries; empty if they are not installed. */
  @SuppressWarnings("restricted") // this is the only package with native calls
  public static Optional<CephCalls> load() {
    try {
      // A lookup also searches the libraries that librbd depends on.
      return Optional.of(new CephCalls(SymbolLookup.libraryLookup("librbd.so.1", Arena.global())));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  /**
   * Calls a function, and returns its result as an int.
   *
   * @param arguments numbers, strings, and segments, of which the function gets the address
   */
  @SuppressWarnings("restricted") // this is the only package with native calls
  public int call(String name, Object... arguments) {
    MemoryLayout[] words =
        Collections.nCopies(arguments.length, ValueLayout.JAVA_LONG).toArray(new MemoryLayout[0]);
    try (Arena arena = Arena.ofConfined()) {
      List<Long> values = new ArrayList<>();
      for (Object argument : arguments) {
        values.add(
            switch (argument) {
              case String text -> arena.allocateFrom(text).address();
              case MemorySegment segment -> segment.address();
              default -> ((Number) argument).longValue();
            });
      }
      return (int)
          Linker.nativeLinker()
              .downcallHandle(
                  library.findOrThrow(name), FunctionDescriptor.of(ValueLayout.JAVA_INT, words))
              .invokeWithArguments(values);
    } catch (Error | RuntimeException thrown) {
      throw thrown;
    } catch (Throwable thrown) {
      throw new IllegalStateException(name + " could not be called", thrown);
    }
  }
}
