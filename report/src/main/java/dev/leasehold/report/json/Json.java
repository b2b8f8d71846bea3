// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import dev.leasehold.cluster.state.StoredTime;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import tools.jackson.core.JacksonException;
import tools.jackson.core.util.DefaultIndenter;
import tools.jackson.core.util.DefaultPrettyPrinter;
import tools.jackson.core.util.Separators;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.ObjectWriter;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.cfg.EnumFeature;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes and parses records as JSON. A component {@code leaseDir} is the member {@code lease_dir}.
 * An empty {@link Optional} is {@code null}, an enum constant is its name in lower case, an {@link
 * Instant} is a text in ISO 8601, and a {@link Duration} is a number of seconds. Thread-safe.
 */
public final class Json {
  private static final DefaultPrettyPrinter INDENTED =
      new DefaultPrettyPrinter(
              Separators.createDefaultInstance()
                  .withObjectNameValueSpacing(Separators.Spacing.AFTER)
                  .withObjectEmptySeparator("")
                  .withArrayEmptySeparator(""))
          .withArrayIndenter(new DefaultIndenter());

  private static final Pattern LONE_SURROGATE = Pattern.compile("\\p{Cs}");

  private Json() {}

  /** Making the mapper takes 45 ms, which a caller of {@link #unsigned} alone need not spend. */
  private static final class Lazy {
    static final JsonMapper MAPPER = newMapper();
  }

  private static JsonMapper newMapper() {
    JsonForms forms = new JsonForms();
    forms.writeAs(Enum.class, constant -> constant.name().toLowerCase(Locale.ROOT));
    forms.writeAs(Path.class, Path::toString);
    forms.mapAs(Instant.class, String.class, Instant::toString, StoredTime::parse);
    forms.mapAs(
        Duration.class,
        Number.class,
        Json::seconds,
        seconds -> Duration.ofNanos(Math.round(seconds.doubleValue() * 1e9)));
    ReportJson.addTo(forms);
    return JsonMapper.builder()
        .addModule(forms)
        .disable(MapperFeature.SORT_PROPERTIES_ALPHABETICALLY)
        // An enum's toString() is for people.
        .disable(EnumFeature.READ_ENUMS_USING_TO_STRING)
        .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
        // A method such as isOk() is no component of its record.
        .changeDefaultVisibility(it -> it.withIsGetterVisibility(JsonAutoDetect.Visibility.NONE))
        .changeDefaultNullHandling(_ -> JsonSetter.Value.construct(Nulls.FAIL, Nulls.FAIL))
        .withConfigOverride(
            Optional.class,
            it -> it.setNullHandling(JsonSetter.Value.forValueNulls(Nulls.AS_EMPTY)))
        .enable(MapperFeature.ACCEPT_CASE_INSENSITIVE_ENUMS)
        .enable(EnumFeature.READ_UNKNOWN_ENUM_VALUES_USING_DEFAULT_VALUE)
        .build();
  }

  private static Number seconds(Duration time) {
    if (time.toNanosPart() == 0) {
      return time.toSeconds();
    }
    return BigDecimal.valueOf(time.toSeconds()).add(BigDecimal.valueOf(time.toNanosPart(), 9));
  }

  /** Returns a value as indented lines, with a final newline. */
  public static String indented(Object value) {
    return write(Lazy.MAPPER.writer().with(INDENTED), value) + "\n";
  }

  /**
   * Returns a value as one line, without a final newline. The line is safe inside an HTML script.
   */
  public static String line(Object value) {
    return write(Lazy.MAPPER.writer(), value);
  }

  private static String write(ObjectWriter writer, Object value) {
    // These characters occur only inside strings. Strict parsers refuse a lone surrogate.
    String text =
        writer.writeValueAsString(value).replace("<", "\\u003c").replace("\177", "\\u007f");
    return LONE_SURROGATE.matcher(text).replaceAll("\uFFFD");
  }

  /**
   * Parses a text that has exactly one value. Unknown members are ignored.
   *
   * @throws IOException if the text is malformed or incomplete, or lacks a member that is not
   *     optional
   */
  public static <T> T parse(String text, Class<T> type) throws IOException {
    try {
      return Optional.ofNullable(Lazy.MAPPER.readValue(text, type))
          .orElseThrow(() -> new IOException("the JSON is null"));
    } catch (JacksonException e) {
      throw new IOException(e.getOriginalMessage(), e);
    }
  }

  /** Returns an empty object, for a document whose members depend on its content. */
  public static ObjectNode object() {
    return Lazy.MAPPER.createObjectNode();
  }

  /** Returns a value as the tree that would be written. */
  public static JsonNode tree(Object value) {
    return Lazy.MAPPER.valueToTree(value);
  }

  /** Returns the value of an unsigned 64-bit number, such as a field of an on-disk record. */
  public static BigInteger unsigned(long bits) {
    return new BigInteger(Long.toUnsignedString(bits));
  }
}
