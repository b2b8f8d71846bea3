// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import java.io.Serial;
import java.util.function.Function;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.SerializationContext;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.ValueSerializer;
import tools.jackson.databind.module.SimpleModule;

/** A module of Jackson for types that appear in JSON in the form of another type. */
final class JsonForms extends SimpleModule {
  @Serial private static final long serialVersionUID = 1L;

  /** Has each value of a type written as the result of {@code toForm}. */
  <T> void writeAs(Class<T> type, Function<T, ?> toForm) {
    addSerializer(
        type,
        new ValueSerializer<T>() {
          @Override
          public void serialize(T value, JsonGenerator out, SerializationContext context) {
            context.writeValue(out, toForm.apply(value));
          }
        });
  }

  /** Like {@link #writeAs}, and has the type parsed from that form, too. */
  <T, F> void mapAs(Class<T> type, Class<F> form, Function<T, ?> toForm, Function<F, T> fromForm) {
    writeAs(type, toForm);
    addDeserializer(
        type,
        new ValueDeserializer<T>() {
          @Override
          public T deserialize(JsonParser in, DeserializationContext context) {
            return fromForm.apply(context.readValue(in, form));
          }
        });
  }
}
