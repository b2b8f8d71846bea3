// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.json.Json;
import java.util.List;
import java.util.Optional;

/**
 * An additional store of the cluster, open for reading.
 *
 * @param view empty if nothing is known of the store
 * @param fault why it cannot be read
 */
public record StoreStatus(LeaseDirectory store, Optional<View> view, Optional<String> fault) {
  /**
   * Returns all additional stores, from the daemon's report if {@code first} has such a report. The
   * caller must close the stores.
   *
   * @param wait whether hosts are watched until it is known which are alive
   */
  public static List<StoreStatus> all(LocalHost first, Terminal terminal, boolean wait) {
    return first.additional().stream().map(store -> of(first.in(store), terminal, wait)).toList();
  }

  private static StoreStatus of(LocalHost host, Terminal terminal, boolean wait) {
    LeaseDirectory store = host.directory();
    Optional<View> view = Optional.empty();
    try {
      view =
          Optional.of(
              host.reported().isPresent() ? View.of(host, terminal) : View.ofStore(host, terminal));
      if (wait) {
        view.get().observe(_ -> true);
      }
      return new StoreStatus(store, view, host.staleness());
    } catch (Failure e) {
      view.ifPresent(View::close);
      return new StoreStatus(store, Optional.empty(), e.words().lines().findFirst());
    }
  }

  /** This store's part of the text of {@code status}. */
  String text(boolean all) {
    return "\n"
        + StatusText.line("additional store", store.shown())
        + view.map(
                known ->
                    StatusText.line("this host", StatusText.daemon(known.daemon(), store))
                        + StatusText.text(known, all))
            .orElseGet(() -> StatusText.line("lockspace", "NOT READ: " + fault.orElse("")));
  }

  /** This store's part of the JSON of {@code status} (docs/reference/cli.md). */
  Json json(boolean all) {
    return new Json()
        .put("lease_dir", store.path())
        .put("lockspace", store.lockspace())
        .put("hosts", view.map(known -> ViewJson.hosts(known, all)).orElse(List.of()))
        .put("leases", view.map(known -> ViewJson.leases(known, all)).orElse(List.of()))
        .put("fault", fault);
  }

  public void close() {
    view.ifPresent(View::close);
  }
}
