// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.util.DefaultIndenter;
import com.fasterxml.jackson.core.util.DefaultPrettyPrinter;
import com.fasterxml.jackson.core.util.Separators;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.datatype.jdk8.Jdk8Module;
import dev.leasehold.cluster.state.StoredTime;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Writes and parses records as JSON. A component {@code leaseDir} is the member {@code lease_dir}.
 * An empty {@link Optional} is {@code null}, an enum constant is its name in lower case, an {@link
 * Instant} is a text in ISO 8601, and a {@link Duration} is a number of seconds. Thread-safe.
 */
public final class Json {
  private static final DefaultPrettyPrinter INDENTED =
      new DefaultPrettyPrinter(
              Separators.createDefaultInstance()
                  .withObjectFieldValueSpacing(Separators.Spacing.AFTER)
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
        .addModules(new Jdk8Module(), forms)
        .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
        // A method such as isOk() is no component of its record.
        .visibility(PropertyAccessor.IS_GETTER, JsonAutoDetect.Visibility.NONE)
        .defaultSetterInfo(JsonSetter.Value.construct(Nulls.FAIL, Nulls.FAIL))
        .withConfigOverride(
            Optional.class, it -> it.setSetterInfo(JsonSetter.Value.forValueNulls(Nulls.AS_EMPTY)))
        .enable(MapperFeature.ACCEPT_CASE_INSENSITIVE_ENUMS)
        .enable(DeserializationFeature.READ_UNKNOWN_ENUM_VALUES_USING_DEFAULT_VALUE)
        .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
        .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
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
    return write(Lazy.MAPPER.writer(INDENTED), value) + "\n";
  }

  /**
   * Returns a value as one line, without a final newline. The line is safe inside an HTML script.
   */
  public static String line(Object value) {
    return write(Lazy.MAPPER.writer(), value);
  }

  private static String write(ObjectWriter writer, Object value) {
    try {
      // These characters occur only inside strings. Strict parsers refuse a lone surrogate.
      String text =
          writer.writeValueAsString(value).replace("<", "\\u003c").replace("\177", "\\u007f");
      return LONE_SURROGATE.matcher(text).replaceAll("\uFFFD");
    } catch (JsonProcessingException e) {
      throw new UncheckedIOException(e);
    }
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
    } catch (JsonProcessingException e) {
      throw new IOException(e.getOriginalMessage(), e);
    }
  }

  /** Loads what is needed to write a type, so that the first write is fast. */
  public static void prepare(Class<?> type) {
    var _ = Lazy.MAPPER.writerFor(type);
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
