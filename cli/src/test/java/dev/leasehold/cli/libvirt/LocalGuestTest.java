// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedGuests;
import dev.leasehold.ha.record.PublishedGuests.Activity;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.PublishedGuests.Protection;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class LocalGuestTest {
  private static final Listed OWN_ROUTER = guest(1, "router", Protection.NOT_NEEDED);
  private static final Listed ROUTER = guest(2, "router", Protection.NOT_NEEDED);
  private static final Listed WIKI = guest(3, "wiki", Protection.NOT_NEEDED);
  private static final Listed DELETED = guest(4, "deleted", Protection.NOT_NEEDED);
  private static final Listed SHARED = guest(5, "shared", Protection.LEASES);

  private final Map<String, List<Listed>> byHost =
      LocalGuest.byHost(
          List.of(
              offer("kvm2", 2, ROUTER, WIKI, SHARED),
              offer("kvm2", 1, DELETED),
              offer("kvm1", 2, DELETED)),
          "kvm1",
          List.of(OWN_ROUTER));

  private static Listed guest(int id, String name, Protection protection) {
    return new Listed(
        new UUID(0, id), name, Activity.STOPPED, 0, Instant.EPOCH, 1, protection, Optional.empty());
  }

  private static Offer offer(String host, int second, Listed... guests) {
    Bulletin bulletin = new Bulletin(PublishedAlarms.NONE, PublishedGuests.of(List.of(guests)));
    return FailoverInquiryTest.offer(host, Instant.ofEpochSecond(second), bulletin);
  }

  private Optional<LocalGuest> find(String guest, String... host) throws Failure {
    return LocalGuest.find(guest, List.of(host).stream().findFirst(), byHost, List.of());
  }

  @Test
  void aGuestOfAnotherHostIsFoundByItsNameOrItsUuid() throws Failure {
    assertThat(find("wiki")).contains(new LocalGuest("kvm2", WIKI.uuid()));
    assertThat(find(ROUTER.uuid().toString())).contains(new LocalGuest("kvm2", ROUTER.uuid()));
  }

  @Test
  void aNameThatSeveralHostsHaveNeedsTheHost() throws Failure {
    assertThatThrownBy(() -> find("router")).hasMessageContainingAll("several hosts", "kvm1, kvm2");
    assertThat(find("router", "KVM1")).contains(new LocalGuest("kvm1", OWN_ROUTER.uuid()));
    assertThat(find("router", "kvm2")).contains(new LocalGuest("kvm2", ROUTER.uuid()));
  }

  @Test
  void anotherHostIsRefused() {
    assertThatThrownBy(() -> find("wiki", "kvm1"))
        .hasMessage("guest wiki is a local guest of kvm2, and cannot run on kvm1");
  }

  @Test
  void outdatedOffersAndGuestsThatNeedLeasesDoNotCount() throws Failure {
    assertThat(find("deleted")).isEmpty();
    assertThat(find("shared")).isEmpty();
  }
}
