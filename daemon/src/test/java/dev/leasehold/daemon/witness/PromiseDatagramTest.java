// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.witness;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.host.WitnessAddresses;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.MessageTags;
import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.PromiseMessage.RenewalAnswer;
import dev.leasehold.engine.outage.PromiseMessage.RenewalQuestion;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Anybody on the network can send bytes to the socket for witnesses. */
class PromiseDatagramTest {
  private static final long SEED = Long.getLong("leasehold.fuzz.seed", 1);
  private static final int ROUNDS = Integer.getInteger("leasehold.fuzz.rounds", 20_000);
  private static final UUID STORE = new UUID(7, 8);
  private static final Member ASKER = new Member(2000, -1);
  private static final PromiseDatagram QUESTION =
      new PromiseDatagram(
          STORE, new Question(ASKER, Name.of("kvm1"), 3, -5, 1234, Duration.ofSeconds(80), true));
  private static final PromiseDatagram ANSWER =
      new PromiseDatagram(
          STORE, new Answer(ASKER, 3, -5, AnswerKind.FAREWELL, Duration.ofMillis(1500)));

  private static final PromiseDatagram RENEWAL_QUESTION =
      new PromiseDatagram(STORE, new RenewalQuestion(2000, 3, -5));
  private static final PromiseDatagram RENEWAL_ANSWER =
      new PromiseDatagram(STORE, new RenewalAnswer(ASKER, Name.of("kvm1"), -5, 1234, false, true));

  private final MessageTags tags = ClusterKey.generate().messageTags();

  @Test
  void messagesArriveAsTheyWereSentAndHaveOneSize() {
    for (PromiseDatagram datagram : List.of(QUESTION, ANSWER, RENEWAL_QUESTION, RENEWAL_ANSWER)) {
      assertThat(datagram.encode(tags)).hasSize(PromiseDatagram.SIZE);
      assertThat(PromiseDatagram.decode(datagram.encode(tags), tags)).contains(datagram);
    }
  }

  @Test
  void aMessageWithAnotherKeyOrAnyChangedBitIsIgnored() {
    byte[] sent = ANSWER.encode(tags);
    assertThat(PromiseDatagram.decode(sent, ClusterKey.generate().messageTags())).isEmpty();
    for (int bit = 0; bit < (PromiseDatagram.SIZE - MessageTags.BYTES) * Byte.SIZE; bit++) {
      byte[] changed = sent.clone();
      changed[bit / Byte.SIZE] ^= (byte) (1 << (bit % Byte.SIZE));
      assertThat(PromiseDatagram.decode(changed, tags)).as("bit %d", bit).isEmpty();
    }
  }

  @Test
  void aMessageOfAnotherLengthIsIgnored() {
    byte[] sent = QUESTION.encode(tags);
    for (int length = 0; length < 2 * sent.length; length++) {
      assertThat(PromiseDatagram.decode(Arrays.copyOf(sent, length), tags).isPresent())
          .isEqualTo(length == sent.length);
    }
  }

  /** The tags are made anew, so that the garbage reaches the parser behind them. */
  @Test
  void garbageOfAHostWithTheKeyEndsNoThread() {
    System.out.println("datagrams from seed " + SEED);
    Random random = new Random(SEED);
    int accepted = 0;
    for (int round = 0; round < ROUNDS; round++) {
      byte[] body =
          Arrays.copyOf(
              (random.nextBoolean() ? QUESTION : ANSWER).encode(tags),
              PromiseDatagram.SIZE - MessageTags.BYTES);
      for (int changes = 1 + random.nextInt(12); changes > 0; changes--) {
        body[random.nextInt(body.length)] = (byte) (random.nextBoolean() ? 0 : random.nextInt());
      }
      byte[] bytes = ByteBuffer.allocate(PromiseDatagram.SIZE).put(body).put(tags.of(body)).array();
      Optional<PromiseDatagram> found = PromiseDatagram.decode(bytes, tags);
      accepted += found.isPresent() ? 1 : 0;
      found.ifPresent(it -> assertThat(PromiseDatagram.decode(it.encode(tags), tags)).contains(it));
    }
    assertThat(accepted).isBetween(ROUNDS / 10, ROUNDS - ROUNDS / 10);
  }

  @Test
  void noNameIsLookedUpForAnAddressFromTheStorage() {
    assertThat(WitnessAddresses.parse("192.0.2.1:7655")).isPresent();
    assertThat(WitnessAddresses.parse("[2001:db8::1]:7655")).isPresent();
    for (String text : List.of("localhost:7655", "192.0.2.1:99999", "192.0.2.1", ":", "")) {
      assertThat(WitnessAddresses.parse(text)).as(text).isEmpty();
    }
  }
}
