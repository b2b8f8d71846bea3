// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.witness;

import dev.leasehold.cluster.key.MessageTags;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.PromiseMessage.Verdict;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.OutageTerms;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * A message between a host and a witness, as one UDP datagram of {@link #SIZE} bytes. The layout is
 * in docs/internals/outage-design.md. An answer is as long as a question, so the socket amplifies
 * nothing.
 *
 * @param store the identity of the store that the message is about
 */
record PromiseDatagram(UUID store, PromiseMessage message) {
  private static final int BODY = 104;

  /** The length of every datagram, in bytes. */
  static final int SIZE = BODY + MessageTags.BYTES;

  /** The ASCII letters "LHP1". */
  private static final int MAGIC = 0x4C485031;

  private static final short QUESTION = 1;
  private static final short ANSWER = 2;

  /** The verdicts by their numbers in a datagram. */
  private static final List<Verdict> VERDICTS =
      List.of(Verdict.PROMISED, Verdict.REFUSED, Verdict.FAREWELL);

  byte[] encode(MessageTags tags) {
    ByteBuffer body = ByteBuffer.allocate(BODY).putInt(MAGIC);
    switch (message) {
      case Question question -> {
        body.putShort(QUESTION).putShort((short) (question.isOverdue() ? 1 : 0));
        put(body, question.asker(), question.witness(), question.length(), question.nonce());
        body.putLong(question.timestamp()).put(question.signature().bytes());
      }
      case Answer answer -> {
        body.putShort(ANSWER).putShort((short) VERDICTS.indexOf(answer.verdict()));
        put(body, answer.asker(), answer.witness(), answer.length(), answer.nonce());
      }
    }
    return ByteBuffer.allocate(SIZE).put(body.array()).put(tags.of(body.array())).array();
  }

  /**
   * Writes the common fields. The length is rounded down, so no promise seems longer than it is.
   */
  private void put(ByteBuffer body, Member asker, long witness, Duration length, long nonce) {
    body.putLong(store.getMostSignificantBits())
        .putLong(store.getLeastSignificantBits())
        .putShort((short) asker.hostId())
        .putShort((short) witness)
        .putInt((int) length.toMillis())
        .putLong(asker.generation())
        .putLong(nonce);
  }

  /** Decodes a datagram; empty unless it is complete and was made with the cluster key. */
  static Optional<PromiseDatagram> decode(byte[] datagram, MessageTags tags) {
    ByteBuffer in = ByteBuffer.wrap(datagram);
    if (datagram.length != SIZE
        || in.getInt() != MAGIC
        || !tags.areAuthentic(
            Arrays.copyOf(datagram, BODY), Arrays.copyOfRange(datagram, BODY, SIZE))) {
      return Optional.empty();
    }
    short kind = in.getShort();
    int detail = Short.toUnsignedInt(in.getShort());
    UUID store = new UUID(in.getLong(), in.getLong());
    long askerId = Short.toUnsignedLong(in.getShort());
    long witness = Short.toUnsignedLong(in.getShort());
    Duration length = Duration.ofMillis(in.getInt());
    long generation = in.getLong();
    long nonce = in.getLong();
    if (askerId == 0 || length.isNegative() || length.toSeconds() > OutageTerms.LONGEST) {
      return Optional.empty();
    }
    Member asker = new Member(askerId, generation);
    if (kind == QUESTION) {
      long timestamp = in.getLong();
      Name signature = Name.of(MemorySegment.ofArray(datagram), in.position());
      Question question =
          new Question(asker, signature, witness, nonce, timestamp, length, detail != 0);
      return Optional.of(new PromiseDatagram(store, question));
    }
    if (kind == ANSWER && detail < VERDICTS.size()) {
      Answer answer = new Answer(asker, witness, nonce, VERDICTS.get(detail), length);
      return Optional.of(new PromiseDatagram(store, answer));
    }
    return Optional.empty();
  }
}
