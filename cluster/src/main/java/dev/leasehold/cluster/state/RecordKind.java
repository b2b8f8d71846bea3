// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;

/**
 * The format of one kind of record. A record is UTF-8 text that a person can read:
 *
 * <pre>
 * leasehold host 1
 * name=kvm1
 * crc32c=5b0e13a7
 * </pre>
 *
 * The first line has the kind and the version, and the last line has the checksum of all bytes
 * before it. In a value, a backslash is written as {@code \\} and a line break as {@code \n}. A
 * reader ignores keys that it does not know, so a new key needs no new version.
 *
 * @param name lower-case letters and hyphens
 * @param version changes when an older reader would misunderstand a record
 */
public record RecordKind(String name, int version) {
  private static final Pattern ESCAPE = Pattern.compile("(?s)\\\\(.?)");
  private static final String CHECKSUM = "crc32c=";
  private static final int CHECKSUM_LINE = CHECKSUM.length() + 9;

  /** The bytes of a record with these fields. */
  public byte[] encode(Fields fields) {
    StringBuilder text = new StringBuilder(title()).append('\n');
    for (String key : fields.keys()) {
      for (String value : fields.all(key)) {
        text.append(key).append('=');
        text.append(value.replace("\\", "\\\\").replace("\n", "\\n")).append('\n');
      }
    }
    byte[] body = text.toString().getBytes(StandardCharsets.UTF_8);
    return text.append(checksumLine(body, body.length)).toString().getBytes(StandardCharsets.UTF_8);
  }

  /**
   * The fields of a record.
   *
   * @throws DamagedRecordException if the bytes are not a whole record of this kind and version
   */
  public Fields decode(byte[] record) throws DamagedRecordException {
    int length = record.length - CHECKSUM_LINE;
    if (length <= 0
        || !new String(record, length, CHECKSUM_LINE, StandardCharsets.UTF_8)
            .equals(checksumLine(record, length))) {
      throw new DamagedRecordException("its checksum is wrong");
    }
    String[] lines = new String(record, 0, length - 1, StandardCharsets.UTF_8).split("\n", -1);
    if (!lines[0].equals(title())) {
      throw new DamagedRecordException("it does not begin with \"" + title() + "\"");
    }
    Fields fields = new Fields();
    for (int i = 1; i < lines.length; i++) {
      int equals = lines[i].indexOf('=');
      if (equals < 1) {
        throw new DamagedRecordException("its line " + (i + 1) + " has no key");
      }
      fields.put(lines[i].substring(0, equals), unescaped(lines[i].substring(equals + 1)));
    }
    return fields;
  }

  private String title() {
    return "leasehold " + name + " " + version;
  }

  private static String checksumLine(byte[] bytes, int length) {
    CRC32C sum = new CRC32C();
    sum.update(bytes, 0, length);
    return CHECKSUM + HexFormat.of().toHexDigits((int) sum.getValue()) + "\n";
  }

  private static String unescaped(String value) {
    return value.indexOf('\\') < 0
        ? value
        : ESCAPE.matcher(value).replaceAll(it -> it.group(1).equals("n") ? "\n" : "$1");
  }
}
