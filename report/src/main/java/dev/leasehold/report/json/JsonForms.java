// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.IOException;
import java.io.Serial;
import java.util.function.Function;

/** A module of Jackson for types that appear in JSON in the form of another type. */
final class JsonForms extends SimpleModule {
  @Serial private static final long serialVersionUID = 1L;

  /** Has each value of a type written as the result of {@code toForm}. */
  <T> void writeAs(Class<T> type, Function<T, ?> toForm) {
    addSerializer(
        type,
        new JsonSerializer<T>() {
          @Override
          public void serialize(T value, JsonGenerator out, SerializerProvider provider)
              throws IOException {
            provider.defaultSerializeValue(toForm.apply(value), out);
          }
        });
  }

  /** Like {@link #writeAs}, and has the type parsed from that form, too. */
  <T, F> void mapAs(Class<T> type, Class<F> form, Function<T, ?> toForm, Function<F, T> fromForm) {
    writeAs(type, toForm);
    addDeserializer(
        type,
        new JsonDeserializer<T>() {
          @Override
          public T deserialize(JsonParser in, DeserializationContext context) throws IOException {
            return fromForm.apply(context.readValue(in, form));
          }
        });
  }
}
