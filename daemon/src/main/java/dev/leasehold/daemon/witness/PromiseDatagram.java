// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.witness;

import dev.leasehold.cluster.key.MessageTags;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.PromiseMessage.RenewalAnswer;
import dev.leasehold.engine.outage.PromiseMessage.RenewalQuestion;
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
  private static final short RENEWAL_QUESTION = 3;
  private static final short RENEWAL_ANSWER = 4;

  /** The verdicts by their numbers in a datagram. */
  private static final List<AnswerKind> VERDICTS =
      List.of(AnswerKind.PROMISED, AnswerKind.REFUSED, AnswerKind.FAREWELL);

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
      case RenewalQuestion question -> {
        body.putShort(RENEWAL_QUESTION).putShort((short) 0);
        put(body, question.asker(), 0, question.witness(), Duration.ZERO, question.nonce());
      }
      case RenewalAnswer answer -> {
        body.putShort(RENEWAL_ANSWER).putShort((short) (answer.hasDoubts() ? 1 : 0));
        // The datagram's member field names the witness here, so its witness field carries
        // isPrepared.
        put(body, answer.witness(), answer.isPrepared() ? 1 : 0, Duration.ZERO, answer.nonce());
        body.putLong(answer.timestamp()).put(answer.signature().bytes());
      }
    }
    return ByteBuffer.allocate(SIZE).put(body.array()).put(tags.of(body.array())).array();
  }

  /**
   * Writes the common fields. The length is rounded down, so no promise seems longer than it is.
   */
  private void put(ByteBuffer body, Member member, long witness, Duration length, long nonce) {
    put(body, member.hostId(), member.generation(), witness, length, nonce);
  }

  private void put(
      ByteBuffer body, long hostId, long generation, long witness, Duration length, long nonce) {
    body.putLong(store.getMostSignificantBits())
        .putLong(store.getLeastSignificantBits())
        .putShort((short) hostId)
        .putShort((short) witness)
        .putInt((int) length.toMillis())
        .putLong(generation)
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
    long hostId = Short.toUnsignedLong(in.getShort());
    long witness = Short.toUnsignedLong(in.getShort());
    Duration length = Duration.ofMillis(in.getInt());
    long generation = in.getLong();
    long nonce = in.getLong();
    if (kind == RENEWAL_QUESTION) {
      return Optional.of(new PromiseDatagram(store, new RenewalQuestion(hostId, witness, nonce)));
    }
    if (hostId == 0 || length.isNegative() || length.toSeconds() > OutageTerms.MAX_SECONDS) {
      return Optional.empty();
    }
    Member member = new Member(hostId, generation);
    long timestamp = in.getLong();
    Name signature = Name.of(MemorySegment.ofArray(datagram), in.position());
    if (kind == RENEWAL_ANSWER) {
      RenewalAnswer answer =
          new RenewalAnswer(member, signature, nonce, timestamp, detail != 0, witness == 1);
      return Optional.of(new PromiseDatagram(store, answer));
    }
    if (kind == QUESTION) {
      Question question =
          new Question(member, signature, witness, nonce, timestamp, length, detail != 0);
      return Optional.of(new PromiseDatagram(store, question));
    }
    if (kind == ANSWER && detail < VERDICTS.size()) {
      Answer answer = new Answer(member, witness, nonce, VERDICTS.get(detail), length);
      return Optional.of(new PromiseDatagram(store, answer));
    }
    return Optional.empty();
  }
}
