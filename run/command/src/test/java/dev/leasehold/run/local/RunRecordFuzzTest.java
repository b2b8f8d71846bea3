// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** Any user can write a run record. Whatever he writes is refused, or is a record fit for use. */
class RunRecordFuzzTest {
  private static final int ROUNDS = 10_000;

  private static final List<String> PIECES =
      List.of(
          "\n",
          "\r",
          " ",
          "\0",
          "\\",
          "\\0",
          "\\n",
          "\\r",
          "\\\r",
          "\\u",
          "-",
          "é",
          "99999999999999999999",
          "2147483648",
          "\nend\n",
          "\nleasehold-run 1\n",
          "\nfile x\n",
          "\ndisk SHARED /c\n",
          "\nmade 1 2 /c\n",
          "\nmade x y /c\n",
          "\nmade -1 -1 /c\n");

  @Test
  void mutatedRecordsAreRefusedOrFitForUse() {
    long seed = System.nanoTime();
    System.out.println("run record fuzz seed " + seed);
    Random random = new Random(seed);
    String record = RunRecordText.encode(RunRecordTextTest.RUN);
    int decoded = 0;
    for (int round = 0; round < ROUNDS; round++) {
      String text = record.repeat(1 + random.nextInt(2)) + "made 2049 77 /c\n";
      for (int i = random.nextInt(4); i >= 0; i--) {
        text = mutated(text, random);
      }
      Optional<RunRecord> run = RunRecordText.decode(text);
      run.ifPresent(found -> assertFitForUse(found, seed));
      decoded += run.isPresent() ? 1 : 0;
    }
    // Else the mutations break every record or none, and little is tested.
    assertThat(decoded).isBetween(ROUNDS / 20, ROUNDS * 19 / 20);
  }

  private static void assertFitForUse(RunRecord run, long seed) {
    assertThat(RunRecordText.decode(RunRecordText.encode(run))).as("seed %d", seed).contains(run);
    assertThat(run.leaseDirectory()).as("seed %d", seed).doesNotContain("\0");
    assertThat(run.disks()).as("seed %d", seed).noneMatch(disk -> disk.path().contains("\0"));
    assertThat(run.supervisor().pid()).as("seed %d", seed).isPositive();
    assertThat(Instant.ofEpochSecond(run.since()).atZone(ZoneOffset.UTC).getYear())
        .as("seed %d", seed)
        .isBetween(1970, 9999);
  }

  private static String mutated(String text, Random random) {
    int at = random.nextInt(text.length() + 1);
    String before = text.substring(0, at);
    return switch (random.nextInt(5)) {
      case 0 -> before + text.substring(Math.min(text.length(), at + random.nextInt(20)));
      case 1 -> before + (char) random.nextInt(256) + text.substring(at);
      case 2 -> withLineMoved(text, random);
      default -> before + PIECES.get(random.nextInt(PIECES.size())) + text.substring(at);
    };
  }

  private static String withLineMoved(String text, Random random) {
    List<String> lines = new ArrayList<>(Arrays.asList(text.split("\n", -1)));
    String line = lines.remove(random.nextInt(lines.size()));
    lines.add(random.nextInt(lines.size() + 1), line);
    return String.join("\n", lines);
  }
}
