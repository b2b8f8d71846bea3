// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HexFormat;

/**
 * The TPM of a running guest, as the guest's own driver sees it. QEMU's qtest protocol reads and
 * writes the registers of the CRB interface, so each command reaches the swtpm that the guest has.
 * The guest's firmware must have started the TPM, and must not be using it. Not thread-safe.
 */
final class GuestTpm implements AutoCloseable {
  // The registers of locality 0 (TCG PC Client Platform TPM Profile, "CRB interface").
  private static final long LOCALITY_CONTROL = 0xFED40008L;
  private static final long REQUEST = 0xFED40040L;
  private static final long START = 0xFED4004CL;
  private static final long BUFFER = 0xFED40080L;

  // Commands and their parts in hexadecimal digits (TPM 2.0 Library, part 3).
  private static final String NV_DEFINE_SPACE = "0000012a";
  private static final String NV_WRITE = "00000137";
  private static final String NV_READ = "0000014e";
  private static final String OWNER = "40000001";
  private static final String EMPTY_PASSWORD = "00000009" + "40000009" + "0000" + "00" + "0000";
  private static final String SHA_256 = "000b";
  private static final String OWNER_READS_AND_WRITES = "02020002";
  private static final int FIRST_INDEX = 0x01500000;
  private static final int HEADER_BYTES = 10;
  private static final int SLOT_BYTES = 32;

  private final Qtest qemu;

  private GuestTpm(Qtest qemu) {
    this.qemu = qemu;
  }

  /** Connects to a guest's QEMU. */
  static GuestTpm of(LibvirtLab lab, String host, String guest) throws IOException {
    return new GuestTpm(Qtest.of(lab, host, guest));
  }

  /** Stores a text of at most 32 characters in a new slot of the TPM's non-volatile memory. */
  void store(int slot, String text) throws IOException {
    String description =
        index(slot) + SHA_256 + OWNER_READS_AND_WRITES + sized("") + u16(SLOT_BYTES);
    command(NV_DEFINE_SPACE + OWNER + EMPTY_PASSWORD + sized("") + sized(description));
    replace(slot, text);
  }

  /** Replaces the text of a slot that exists. */
  void replace(int slot, String text) throws IOException {
    String data = HexFormat.of().formatHex("%-32s".formatted(text).getBytes(US_ASCII));
    command(NV_WRITE + OWNER + index(slot) + EMPTY_PASSWORD + sized(data) + u16(0));
  }

  /** Reads the text of a slot, and fails if the TPM has no such slot. */
  String read(int slot) throws IOException {
    byte[] response =
        command(NV_READ + OWNER + index(slot) + EMPTY_PASSWORD + u16(SLOT_BYTES) + u16(0));
    // The size of all parameters and the size of the data come before the data.
    return new String(response, HEADER_BYTES + 4 + 2, SLOT_BYTES, US_ASCII).strip();
  }

  private static String index(int slot) {
    return "%08x".formatted(FIRST_INDEX + slot);
  }

  private static String u16(int value) {
    return "%04x".formatted(value);
  }

  private static String sized(String hex) {
    return u16(hex.length() / 2) + hex;
  }

  /** Runs a command that has a session, and returns the beginning of its successful response. */
  private byte[] command(String body) throws IOException {
    int size = 6 + body.length() / 2;
    qemu.ask("writel 0x%x 1".formatted(LOCALITY_CONTROL));
    qemu.ask("writel 0x%x 1".formatted(REQUEST));
    qemu.ask("write 0x%x %d 0x8002%08x%s".formatted(BUFFER, size, size, body));
    qemu.ask("writel 0x%x 1".formatted(START));
    Waiting.until(
        "the TPM's response",
        Duration.ofMinutes(2),
        () -> Long.decode(qemu.ask("readl 0x%x".formatted(START))) == 0);
    byte[] response =
        HexFormat.of().parseHex(qemu.ask("read 0x%x 64".formatted(BUFFER)).substring(2));
    assertThat(ByteBuffer.wrap(response).getInt(HEADER_BYTES - 4))
        .as("the TPM's response code for %s; 0x28b means that the slot is missing", body)
        .inHexadecimal()
        .isZero();
    return response;
  }

  @Override
  public void close() throws IOException {
    qemu.close();
  }
}
