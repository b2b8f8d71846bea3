// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The files through which commands and daemons exchange requests and replies. Each request has a
 * file that is written once, and each daemon has one file with its replies.
 *
 * <p>In a cluster with HA they lie in the lease store, sealed with the cluster key ({@link
 * GuestStore#requests}). Whoever can write to the share can hide or delay a request, but cannot
 * forge one, and the daemon takes none twice. Without HA they lie in a directory of this host that
 * only root can enter. The methods block for as long as their storage does. Thread-safe.
 */
public final class Requests {
  static final String REQUEST = "request-";
  static final String REPLIES = "replies-";

  private static final RecordKind REQUEST_KIND = new RecordKind("request", 1);
  private static final RecordKind REPLIES_KIND = new RecordKind("replies", 1);

  /** Where the files lie. */
  interface Files {
    /** Returns the names of the requests, as of the daemon's last poll of the store. */
    List<String> requests() throws IOException;

    Optional<byte[]> read(String name) throws IOException;

    void write(String name, byte[] content) throws IOException;

    void remove(String name) throws IOException;
  }

  private final Files files;

  Requests(Files files) {
    this.files = files;
  }

  /** Returns the requests of a host without HA, which lie unsealed among its own records. */
  public static Requests local(Records directory) {
    return new Requests(
        new Files() {
          @Override
          public List<String> requests() throws IOException {
            return directory.names(REQUEST);
          }

          @Override
          public Optional<byte[]> read(String name) throws IOException {
            return directory.read(name);
          }

          @Override
          public void write(String name, byte[] content) throws IOException {
            directory.replace(name, content);
          }

          @Override
          public void remove(String name) throws IOException {
            directory.remove(name);
          }
        });
  }

  /** Writes a request. Its daemon may take it even if this call fails. */
  public void submit(Request request) throws IOException {
    files.write(REQUEST + request.id(), REQUEST_KIND.encode(request.fields()));
  }

  /** Removes the file of a request, which does not cancel a request that a daemon has taken. */
  public void remove(UUID request) throws IOException {
    files.remove(REQUEST + request);
  }

  /** Reads the requests to all hosts. Forged and damaged files are left out. */
  public List<Request> pending() throws IOException {
    List<Request> pending = new ArrayList<>();
    for (String name : files.requests()) {
      try {
        Optional<byte[]> bytes = files.read(name);
        if (bytes.isPresent()) {
          pending.add(Request.of(REQUEST_KIND.decode(bytes.get())));
        }
      } catch (DamagedRecordException e) {
        // A command that has written this file gets no reply, and says so.
      }
    }
    return pending;
  }

  /** Replaces the replies of a host's daemon. */
  public void publish(String machine, List<Reply> replies) throws IOException {
    Fields fields = new Fields().putItems("reply", replies.stream().map(Reply::fields).toList());
    files.write(REPLIES + machine, REPLIES_KIND.encode(fields));
  }

  /** Reads the reply to a request; empty if the daemon has not taken it, or has forgotten it. */
  public Optional<Reply> replyTo(Request request) throws IOException {
    Optional<byte[]> bytes = files.read(REPLIES + request.addressee().machine());
    if (bytes.isPresent()) {
      for (Fields item : REPLIES_KIND.decode(bytes.get()).items("reply")) {
        if (item.text("request").equals(request.id().toString())) {
          return Optional.of(Reply.of(item));
        }
      }
    }
    return Optional.empty();
  }
}
