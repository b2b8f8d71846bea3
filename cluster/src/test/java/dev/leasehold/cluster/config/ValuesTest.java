// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A row without a result has a text that is refused. */
class ValuesTest {
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          300 | 300
          5m | 300
          5 Min | 300
          1h 30m | 5400
          1.5h | 5400
          7d | 604800
          0.5s |
          500ms |
          1.500s |
          1,5h |
          1h30 |
          -5m |
          m |
          '' |
          9999999999999999999 |
          9999999999999999d |
          """)
  void durations(String text, @Nullable Long seconds) {
    assertThat(Values.duration(text).map(Duration::toSeconds))
        .isEqualTo(Optional.ofNullable(seconds));
  }

  @ParameterizedTest
  @CsvSource({"2048,2048", "2G,2048", "2 gb,2048", "1.5GiB,1536", "1024k,1", "512K,", "2X,", "G,"})
  void sizes(String text, @Nullable Long mebibytes) {
    assertThat(Values.size(text, Values.MIB)).isEqualTo(Optional.ofNullable(mebibytes));
  }

  @ParameterizedTest
  @CsvSource({"Yes,true", "on,true", "1,true", "FALSE,false", "no,false", "2,", "'',"})
  void booleans(String text, @Nullable Boolean value) {
    assertThat(Values.bool(text)).isEqualTo(Optional.ofNullable(value));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          HOSTS | kvm1 kvm2, kvm3,kvm4, | kvm1;kvm2;kvm3;kvm4
          GUESTS | dns  db* | dns;db*
          GUESTS | Windows Server 2022 , db* | Windows Server 2022;db*
          GUESTS | Windows Server 2022, | Windows Server 2022
          PATHS | /a, /b,/c  /d , /e, | /a;/b;/c;/d;/e
          PATHS | /my images /a,b | /my images;/a,b
          ARGUMENTS | --migrate-disks  vda,vdb | --migrate-disks;vda,vdb
          """)
  void lists(ListSyntax syntax, String text, String expected) {
    List<String> items = List.of(expected.split(";", -1));
    assertThat(syntax.parse(text)).isEqualTo(items);
    assertThat(syntax.parse(syntax.format(items))).isEqualTo(items);
  }
}
