// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import org.junit.jupiter.api.Test;

class NativeFunctionTest {

  @Test
  void givesTheNegativeErrno() {
    assertThat(NativeFunction.callInt("close", -1)).isEqualTo(-Errno.EBADF);
    assertThat(NativeFunction.callLong("pread", -1, 0, 0, 0)).isEqualTo(-Errno.EBADF);
  }

  @Test
  void passesNegativeNumbersAndGivesTheLowerHalfOfAnInt() {
    assertThat(NativeFunction.callInt("abs", -7)).isEqualTo(7);
    assertThat(NativeFunction.callInt("toupper", 0xFFFF_FFFF_0000_0061L)).isEqualTo('A');
  }

  @Test
  void namesAFunctionThatTheLibraryLacks() {
    assertThatExceptionOfType(UnsupportedOperationException.class)
        .isThrownBy(() -> NativeFunction.callInt("no_such_function"))
        .withMessageContaining("no_such_function");
  }

  @Test
  void refusesANulCharacterBecauseCWouldSeeAShorterString() {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> FileSystemCalls.open("/dev/null\0/lease", OpenFlags.READ_ONLY, 0));
  }

  @Test
  void passesTextAsUtf8() {
    assertThat(FileSystemCalls.unlink("/nonexistent/ß漢\uD83D\uDD12")).isEqualTo(-Errno.ENOENT);
  }

  @Test
  void passesStringsAndArraysAndGivesBackWhatWasWrittenThere() {
    byte[] bytes = {1, 1, 1, 1};
    int[] ints = {0, 5};
    long[] longs = {0, 5};
    NativeFunction.callLong("strcpy", bytes, "ab");
    NativeFunction.callLong("memcpy", ints, new int[] {-7}, Integer.BYTES);
    NativeFunction.callLong("memcpy", longs, new long[] {-7}, Long.BYTES);

    assertThat(bytes).containsExactly('a', 'b', 0, 1);
    assertThat(ints).containsExactly(-7, 5);
    assertThat(longs).containsExactly(-7, 5);
  }
}
