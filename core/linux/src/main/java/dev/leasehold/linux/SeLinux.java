// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Asks the kernel what the policy of SELinux allows. Thread-safe. */
public final class SeLinux {
  private static final Path KERNEL = Path.of("/sys/fs/selinux");

  /** The flag in an answer that says that the domain is permissive. */
  private static final int PERMISSIVE = 1;

  private SeLinux() {}

  /** Whether SELinux is present and in enforcing mode. */
  public static boolean enforces() {
    try {
      return number("enforce") == 1;
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Whether the policy keeps a local stream socket with one label from connecting to another.
   *
   * @throws IOException if the policy has no such label, or this process may not ask
   */
  public static boolean refusesConnection(String client, String listener) throws IOException {
    String question = client + " " + listener + " " + number("class/unix_stream_socket/index");
    try (FileChannel access =
        FileChannel.open(
            KERNEL.resolve("access"), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      access.write(StandardCharsets.US_ASCII.encode(question));
      ByteBuffer answer = ByteBuffer.allocate(128);
      access.read(answer);
      return refuses(
          StandardCharsets.US_ASCII.decode(answer.flip()).toString(),
          number("class/unix_stream_socket/perms/connectto"));
    }
  }

  /**
   * Whether the kernel's answer refuses a permission.
   *
   * @param answer six numbers: first the permissions that are allowed, last the flags
   * @param permission the number of the permission's bit, counted from 1
   */
  static boolean refuses(String answer, int permission) {
    String[] numbers = answer.strip().split(" ", -1);
    return (Long.parseLong(numbers[0], 16) & (1L << (permission - 1))) == 0
        && (Long.parseLong(numbers[5], 16) & PERMISSIVE) == 0;
  }

  private static int number(String file) throws IOException {
    return Integer.parseInt(Files.readString(KERNEL.resolve(file)).strip());
  }
}
