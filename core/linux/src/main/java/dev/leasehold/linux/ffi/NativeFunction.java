// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.StructLayout;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The functions of the C library, called by name and with up to six arguments: numbers; strings;
 * and arrays of bytes, ints or longs, and {@link #struct}s, which the function gets a pointer to
 * and may change. Such a pointer is good until the function returns.
 *
 * <p>All functions share one shape, six 64-bit registers in and one out, whatever C declares:
 * pointers and integers travel in the same registers on x86_64 and aarch64, a callee that expects
 * an int reads only the lower half of the register, and it ignores registers for which it has no
 * parameter. The reason is that the JVM needs some milliseconds to prepare each new shape, which a
 * short command cannot afford (docs/decisions/0021-native-calls-live-in-linux.md). The callers
 * restore the types.
 *
 * <p>Each function is linked when it is first called. Thread-safe. An error is returned as the
 * negative errno, as the kernel does.
 */
final class NativeFunction {

  private static final ValueLayout.OfLong WORD = ValueLayout.JAVA_LONG;
  private static final FunctionDescriptor SHAPE =
      FunctionDescriptor.of(WORD, WORD, WORD, WORD, WORD, WORD, WORD);
  private static final StructLayout CALL_STATE = Linker.Option.captureStateLayout();
  private static final long ERRNO =
      CALL_STATE.byteOffset(StructLayout.PathElement.groupElement("errno"));

  /** The linked functions by name. Each takes a buffer for errno and six numbers. */
  private static final Map<String, MethodHandle> LINKED = new ConcurrentHashMap<>();

  private NativeFunction() {}

  @SuppressWarnings("restricted") // this is the only package with native calls
  private static MethodHandle link(String name) {
    Linker linker = Linker.nativeLinker();
    Optional<MemorySegment> address = linker.defaultLookup().find(name);
    if (address.isEmpty()) {
      throw new UnsupportedOperationException(
          "the C library has no function " + name + ": glibc 2.31 or later is needed");
    }
    return linker.downcallHandle(address.get(), SHAPE, Linker.Option.captureCallState("errno"));
  }

  /** Calls a function that returns an int. */
  static int callInt(String name, Object... arguments) {
    return (int) call(name, true, arguments);
  }

  /** Calls a function that returns a long, a size or a pointer. */
  static long callLong(String name, Object... arguments) {
    return call(name, false, arguments);
  }

  /**
   * @throws UnsupportedOperationException if the C library has no such function
   */
  private static long call(String name, boolean returnsInt, Object... arguments) {
    MethodHandle function = LINKED.get(name);
    if (function == null) {
      function = link(name);
      LINKED.put(name, function);
    }
    try (Arena arena = Arena.ofConfined()) {
      long[] a = new long[6];
      MemorySegment[] copies = new MemorySegment[arguments.length];
      for (int i = 0; i < arguments.length; i++) {
        // Not a switch: the JVM would make a class for it at the start of every short command.
        if (arguments[i] instanceof Number number) {
          a[i] = number.longValue();
        } else if (arguments[i] instanceof String text) {
          a[i] = text(arena, text);
        } else {
          MemorySegment array = bytesOf(arguments[i]);
          copies[i] = arena.allocate(array.byteSize(), Long.BYTES).copyFrom(array);
          a[i] = copies[i].address();
        }
      }
      MemorySegment state = arena.allocate(CALL_STATE);
      long word = (long) function.invokeExact(state, a[0], a[1], a[2], a[3], a[4], a[5]);
      for (int i = 0; i < copies.length; i++) {
        if (copies[i] != null) {
          bytesOf(arguments[i]).copyFrom(copies[i]);
        }
      }
      long result = returnsInt ? (int) word : word;
      return result == -1 ? -state.get(ValueLayout.JAVA_INT, ERRNO) : result;
    } catch (Error | RuntimeException thrown) {
      throw thrown;
    } catch (Throwable thrown) {
      throw new IllegalStateException("a system call could not be made", thrown);
    }
  }

  /**
   * Address of a C string that lives as long as {@code arena}.
   *
   * @throws IllegalArgumentException if it has a NUL character: C would see another, shorter string
   */
  private static long text(Arena arena, String text) {
    if (text.indexOf('\0') >= 0) {
      throw new IllegalArgumentException("a string for a system call has a NUL character");
    }
    return arena.allocateFrom(text, StandardCharsets.UTF_8).address();
  }

  private static MemorySegment bytesOf(Object array) {
    if (array instanceof ByteBuffer struct) {
      return MemorySegment.ofBuffer(struct.slice(0, struct.capacity()));
    }
    if (array instanceof int[] ints) {
      return MemorySegment.ofArray(ints);
    }
    return array instanceof long[] longs
        ? MemorySegment.ofArray(longs)
        : MemorySegment.ofArray((byte[]) array);
  }

  /** Allocates a zeroed struct of {@code size} bytes, in the byte order of this processor. */
  static ByteBuffer struct(int size) {
    return ByteBuffer.allocate(size).order(ByteOrder.nativeOrder());
  }
}
