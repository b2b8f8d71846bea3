// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * The files through which commands and daemons exchange requests and replies. Each request has a
 * file that is written once, and each daemon has one file with its replies.
 *
 * <p>They lie in the lease store, sealed with the cluster key ({@link GuestStore#requests}).
 * Whoever can write to the share can hide or delay a request, but cannot forge one, and the daemon
 * takes none twice. The methods block for as long as their storage does. Thread-safe.
 */
public final class Requests {
  static final String REQUEST = "request-";
  static final String REPLIES = "replies-";

  private static final RecordKind REQUEST_KIND = new RecordKind("request", 1);
  private static final RecordKind REPLIES_KIND = new RecordKind("replies", 1);

  /** Where the files lie. */
  interface Files {
    /** Returns the names that have a prefix, as of the daemon's last poll of the store. */
    List<String> names(String prefix) throws IOException;

    Optional<byte[]> read(String name) throws IOException;

    void write(String name, byte[] content) throws IOException;

    void remove(String name) throws IOException;
  }

  private final Files files;

  Requests(Files files) {
    this.files = files;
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
    for (String name : files.names(REQUEST)) {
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

  /** Replaces the replies of a host's daemon. A daemon without replies has no file. */
  public void publish(String machine, List<Reply> replies) throws IOException {
    if (replies.isEmpty()) {
      files.remove(REPLIES + machine);
      return;
    }
    Fields fields = new Fields().putItems("reply", replies.stream().map(Reply::fields).toList());
    files.write(REPLIES + machine, REPLIES_KIND.encode(fields));
  }

  /** Whether a host had a file of replies at the daemon's last poll of the store. */
  public boolean hasReplies(String machine) throws IOException {
    return files.names(REPLIES).contains(REPLIES + machine);
  }

  /** Reads the reply to a request; empty if the daemon has not taken it, or has forgotten it. */
  public Optional<Reply> replyTo(Request request) throws IOException {
    return Optional.ofNullable(repliesOf(request.addressee().machine()).get(request.id()));
  }

  /** Reads all replies of a host's daemon, by the ids of their requests. */
  public Map<UUID, Reply> repliesOf(String machine) throws IOException {
    Map<UUID, Reply> replies = new HashMap<>();
    Optional<byte[]> bytes = files.read(REPLIES + machine);
    if (bytes.isPresent()) {
      for (Fields item : REPLIES_KIND.decode(bytes.get()).items("reply")) {
        try {
          replies.put(item.get("request", UUID::fromString), Reply.of(item));
        } catch (DamagedRecordException e) {
          // A newer Leasehold has written an unknown code, which must not hide the other replies.
        }
      }
    }
    return replies;
  }
}
