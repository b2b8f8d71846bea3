// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.MemorySegment;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/** Every sector that the real program wrote is decoded as its comment says, and encoded again. */
class GoldenRecordsTest {
  /** Host sectors of these files hold left-over memory (testing/data/golden/README.md). */
  private static final Set<String> LEFT_OVER =
      Set.of(
          "res_sh_convert_refused.hex", "io_convert_sh_ex.trace", "io_convert_sh_ex_refused.trace");

  private static Stream<Golden.GoldenFile> all() {
    return Stream.concat(Golden.files(".hex").stream(), Golden.files(".trace").stream());
  }

  @TestFactory
  Stream<DynamicTest> everySectorIsUnderstoodAndReproduced() {
    return all()
        .map(file ->
            DynamicTest.dynamicTest(
                file.name(), () -> file.lines().forEach(line -> check(file, line))));
  }

  @Test
  void nothingIsLeftOut() {
    Map<String, Long> counted = new TreeMap<>();
    all()
        .flatMap(file -> file.lines().stream())
        .forEach(line -> counted.merge(line.decoded().type(), 1L, Long::sum));
    assertThat(counted)
        .containsExactlyEntriesOf(
            new TreeMap<>(
                Map.of(
                    "dblock", 47L,
                    "delta_leader", 37L,
                    "lvb", 4L,
                    "paxos_leader", 48L,
                    "request", 34L,
                    "rindex_entries", 4L,
                    "rindex_header", 4L)));
  }

  private static void check(Golden.GoldenFile file, Golden.Line line) {
    MemorySegment stored = line.segment();
    MemorySegment again = MemorySegment.ofArray(new byte[file.sectorSize()]);
    again.fill((byte) 0x5A);
    Map<String, String> fields =
        switch (line.decoded().type()) {
          case "delta_leader" -> {
            DeltaSector sector = DeltaSector.decode(stored, 0);
            sector.encode(again, 0, file.sectorSize());
            yield deltaFields(sector);
          }
          case "paxos_leader" -> {
            LeaderRecord leader = LeaderRecord.decode(stored, 0);
            leader.encodeSector(again, 0, file.sectorSize());
            yield leaderFields(leader);
          }
          case "request" -> {
            RequestRecord request = RequestRecord.decode(stored, 0);
            request.encodeSector(again, 0, file.sectorSize());
            yield requestFields(request);
          }
          case "dblock" -> {
            HostSector sector = HostSector.decode(stored, 0);
            sector.encode(again, 0, file.sectorSize());
            yield hostFields(sector);
          }
          case "rindex_header" -> {
            RindexHeader header = RindexHeader.decode(stored, 0);
            again.fill((byte) 0);
            header.encode(again, 0);
            yield headerFields(header);
          }
          case "rindex_entries" -> entries(stored, again);
          case "lvb" -> {
            again.copyFrom(stored);
            yield Map.of();
          }
          default -> throw new AssertionError("no decoder for " + line.decoded());
        };
    assertThat(fields)
        .as("sector %s", line.first())
        .containsExactlyEntriesOf(line.decoded().fields());
    ignorePadding(file, line, stored);
    assertThat(hex(again)).as("sector %s encoded again", line.first()).isEqualTo(hex(stored));
  }

  private static void ignorePadding(Golden.GoldenFile file, Golden.Line line, MemorySegment at) {
    if (line.decoded().type().equals("request")) {
      Bytes.zero(at, 20, 4);
    }
    if (line.decoded().type().equals("dblock") && LEFT_OVER.contains(file.name())) {
      Bytes.zero(at, 56, 128 - 56);
      Bytes.zero(at, 132, 4);
      Bytes.zero(at, 144, file.sectorSize() - 144);
    }
  }

  private static Map<String, String> entries(MemorySegment stored, MemorySegment again) {
    Map<String, String> fields = new LinkedHashMap<>();
    for (int i = 0; i < stored.byteSize() / RindexEntry.SIZE; i++) {
      RindexEntry entry = RindexEntry.decode(stored, (long) i * RindexEntry.SIZE);
      entry.encode(again, (long) i * RindexEntry.SIZE);
      if (!entry.isFree()) {
        fields.put(
            "entry" + i,
            "res_offset:%d,flags:%d,unused:%d,name:%s"
                .formatted(entry.resOffset(), entry.flags(), entry.unused(), entry.name()));
      }
    }
    return fields;
  }

  private static Map<String, String> deltaFields(DeltaSector sector) {
    Map<String, String> fields = leaderFields(sector.leader());
    long[] ids = sector.bitmap().hostIds().toArray();
    String text = "-";
    if (ids.length == 1) {
      text = Long.toString(ids[0]);
    } else if (ids.length > 1) {
      text = ids[0] + ".." + ids[ids.length - 1] + "(" + ids.length + ")";
    }
    fields.put("bitmap", text);
    return fields;
  }

  private static Map<String, String> leaderFields(LeaderRecord leader) {
    Map<String, String> fields = new LinkedHashMap<>();
    fields.put("magic", Bytes.hex(leader.magic()));
    fields.put("version", Bytes.hex(leader.version()));
    fields.put("flags", Bytes.hex(leader.flags()));
    fields.put("sector_size", Integer.toString(leader.sectorSize()));
    fields.put("num_hosts", Long.toString(leader.numHosts()));
    fields.put("max_hosts", Long.toString(leader.maxHosts()));
    fields.put("owner_id", Long.toString(leader.ownerId()));
    fields.put("owner_generation", Long.toString(leader.ownerGeneration()));
    fields.put("lver", Long.toString(leader.lver()));
    fields.put("space_name", name(leader.spaceName()));
    fields.put("resource_name", name(leader.resourceName()));
    fields.put("timestamp", Long.toString(leader.timestamp()));
    fields.put("unused1", Long.toString(leader.unused1()));
    fields.put("checksum", Bytes.hex(leader.checksum()));
    fields.put("unused2", Integer.toString(leader.unused2()));
    fields.put("io_timeout", Integer.toString(leader.ioTimeout()));
    fields.put("write_id", Long.toString(leader.writeId()));
    fields.put("write_generation", Long.toString(leader.writeGeneration()));
    fields.put("write_timestamp", Long.toString(leader.writeTimestamp()));
    fields.put("crc_ok", leader.checksum() == leader.computeChecksum() ? "yes" : "no");
    return fields;
  }

  private static String name(Name name) {
    byte[] bytes = name.bytes();
    int end = bytes.length;
    while (end > name.length() && bytes[end - 1] == 0) {
      end--;
    }
    return end == name.length()
        ? name.toString()
        : name + "|residue=" + HexFormat.of().formatHex(bytes, name.length() + 1, end);
  }

  private static Map<String, String> requestFields(RequestRecord request) {
    Map<String, String> fields = new LinkedHashMap<>();
    fields.put("magic", Bytes.hex(request.magic()));
    fields.put("version", Bytes.hex(request.version()));
    fields.put("lver", Long.toString(request.lver()));
    fields.put("force_mode", Integer.toString(request.forceMode()));
    return fields;
  }

  private static Map<String, String> hostFields(HostSector sector) {
    Dblock dblock = sector.dblock();
    Map<String, String> fields = new LinkedHashMap<>();
    fields.put("mbal", Long.toString(dblock.mbal()));
    fields.put("bal", Long.toString(dblock.bal()));
    fields.put("inp", Long.toString(dblock.inp()));
    fields.put("inp2", Long.toString(dblock.inp2()));
    fields.put("inp3", Long.toString(dblock.inp3()));
    fields.put("lver", Long.toString(dblock.lver()));
    fields.put("checksum", Bytes.hex(dblock.checksum()));
    fields.put("flags", Bytes.hex(dblock.flags()));
    fields.put("crc_ok", dblock.isValid() ? "yes" : "no");
    fields.put("mode_flags", Bytes.hex(sector.mode().flags()));
    fields.put("mode_generation", Long.toString(sector.mode().generation()));
    return fields;
  }

  private static Map<String, String> headerFields(RindexHeader header) {
    Map<String, String> fields = new LinkedHashMap<>();
    fields.put("magic", Bytes.hex(header.magic()));
    fields.put("version", Bytes.hex(header.version()));
    fields.put("flags", Bytes.hex(header.flags()));
    fields.put("sector_size", Integer.toString(header.sectorSize()));
    fields.put("max_resources", Integer.toString(header.maxResources()));
    fields.put("unused", Integer.toString(header.unused()));
    fields.put("rx_offset", Long.toString(header.rxOffset()));
    fields.put("lockspace_name", name(header.lockspaceName()));
    return fields;
  }

  private static String hex(MemorySegment segment) {
    return HexFormat.of().formatHex(segment.toArray(java.lang.foreign.ValueLayout.JAVA_BYTE));
  }
}
