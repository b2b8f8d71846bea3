// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * What has become of a {@link Request} so far. Immutable.
 *
 * @param request the id of the request
 * @param outcomes a later reply to the same request only adds to this list
 * @param progress what the daemon is doing or waiting for, in words for people
 */
public record Reply(UUID request, List<RequestOutcome> outcomes, String progress, boolean isFinal) {
  /** Copies the outcomes. */
  public Reply {
    outcomes = List.copyOf(outcomes);
  }

  /** Returns the first failure among the outcomes. */
  public Optional<RequestOutcome> failure() {
    return outcomes.stream()
        .filter(it -> it.code().severity() == RequestOutcome.Severity.FAILURE)
        .findFirst();
  }

  /** Returns the fields under which this reply is stored. */
  public Fields fields() {
    return new Fields()
        .put("request", request)
        .put("progress", progress)
        .put("final", isFinal)
        .putItems("outcome", outcomes.stream().map(RequestOutcome::fields).toList());
  }

  /** Parses the result of {@link #fields}. */
  public static Reply of(Fields fields) throws DamagedRecordException {
    List<RequestOutcome> outcomes = new ArrayList<>();
    for (Fields item : fields.items("outcome")) {
      outcomes.add(RequestOutcome.of(item));
    }
    return new Reply(
        fields.get("request", UUID::fromString),
        outcomes,
        fields.text("progress"),
        fields.get("final", Boolean::parseBoolean));
  }
}
