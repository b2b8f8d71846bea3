// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static dev.leasehold.guests.failover.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.state.UntrustedDirectoryException;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GuestStoreTest {
  private static final Map<String, byte[]> DEFINITION =
      Map.of(GuestFiles.RUNNING, "<domain/>".getBytes(StandardCharsets.UTF_8));
  private static final GuestRecord WEB =
      SampleRecords.of("wéb =1\n", 1, "", GuestStore.digest(DEFINITION));

  @TempDir Path leases;
  private GuestStore store;

  @BeforeEach
  void makeTheLockspace() throws IOException {
    Files.createFile(leases.resolve(LeaseholdConfig.LOCKSPACE));
    store = new GuestStore(leases.toString());
  }

  @Test
  void whatIsCutOffOrDamagedAnywhereIsMissingOrRight() throws IOException {
    store.keep(WEB, DEFINITION);
    assertThat(store.records()).containsExactly(WEB);
    Path file = leases.resolve("guests/guest-" + WEB.uuid());
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
        .isEqualTo("rw-------");
    byte[] whole = Files.readAllBytes(file);
    for (int at = 0; at < whole.length; at++) {
      byte[] damaged = whole.clone();
      damaged[at] ^= 0x10;
      for (byte[] bytes : List.of(damaged, Arrays.copyOf(whole, at))) {
        Files.write(file, bytes);
        assertThat(store.records()).isSubsetOf(List.of(WEB));
        assertThat(store.damaged()).hasSize(1 - store.records().size());
        store
            .kept(WEB.uuid())
            .ifPresent(kept -> assertThat(kept.definition()).containsAllEntriesOf(DEFINITION));
      }
    }
  }

  @Test
  void aDirectoryThatOthersMayUseIsNotBelieved() throws IOException {
    store.keep(WEB, DEFINITION);
    Path guests = leases.resolve("guests");
    Files.setPosixFilePermissions(guests, PosixFilePermissions.fromString("rwxrwx---"));
    assertThatThrownBy(store::records).isInstanceOf(UntrustedDirectoryException.class);
    assertThatThrownBy(() -> store.keep(WEB, DEFINITION))
        .isInstanceOf(UntrustedDirectoryException.class);
    Files.setPosixFilePermissions(guests, PosixFilePermissions.fromString("rwx------"));
    Files.createSymbolicLink(guests, Files.move(guests, leases.resolve("elsewhere")));
    assertThatThrownBy(store::records).isInstanceOf(UntrustedDirectoryException.class);
  }

  @Test
  void aGuestThatWasLostInASnapshotDoesNotStartOnTheImageBelow() throws IOException {
    String overlay = Files.createFile(leases.resolve("overlay")).toString();
    GuestRecord web = SampleRecords.of("web", 1, "", 0, "/web", overlay);
    assertThat(web.refusal("web", domain("file='/web'")).orElseThrow())
        .contains("getting " + overlay);
    assertThat(web.refusal("web", domain("file='" + overlay + "'"))).isEmpty();
    assertThat(web.forgotten().refusal("web", domain("file='/web'"))).isEmpty();
  }

  @Test
  void aGuestThatHasMovedToANetworkDiskDoesNotStartOnItsOldFile() throws IOException {
    String rbd = "protocol='rbd' name='pool/web'";
    List<String> none = List.of();
    List<String> network = domain(rbd).networkDisks();
    store.keep(
        new GuestRecord(
            new GuestRecord.Traits(
                WEB.uuid(),
                "web",
                true,
                false,
                1,
                none,
                network,
                none,
                List.of("/web"),
                none,
                "",
                "",
                0),
            WEB.run(),
            WEB.leases(),
            List.of(),
            false,
            Optional.empty()),
        Map.of());
    GuestRecord moved = store.record(WEB.uuid()).orElseThrow();
    assertThat(moved.refusal("web", domain(rbd))).isEmpty();
    assertThat(moved.refusal("web", domain(rbd, "file='/web'"))).isEmpty();
    assertThat(moved.refusal("web", domain("file='/web'")).orElseThrow())
        .contains("OLDER", "with rbd:pool/web;");
  }

  private static Domain domain(String... sources) {
    String head = "<domain><uuid>" + WEB.uuid() + "</uuid><devices>";
    String xml =
        Stream.of(sources)
            .map(source -> "<disk><source " + source + "/></disk>")
            .collect(Collectors.joining("", head, "</devices></domain>"));
    return Domain.parse(xml, Path.of("/no/libvirt")).orElseThrow();
  }

  @Test
  void nothingIsMadeBelowALostMount() throws IOException {
    Files.delete(leases.resolve(LeaseholdConfig.LOCKSPACE));
    assertThatThrownBy(() -> store.keep(WEB, DEFINITION)).isInstanceOf(IOException.class);
    assertThat(leases).isEmptyDirectory();
  }

  @Test
  void theFailoverCheckNamesWhatOtherHostsLack() throws Exception {
    Path conf = Files.writeString(leases.resolve("conf"), "restart_guests = \"all\"\n");
    LeaseholdConfig config = ConfigFiles.read(conf, leases.resolve("none")).config();
    List<GuestFiles> guests = new ArrayList<>();
    for (String name : List.of("a", "b", "net", "tpm", "twin")) {
      GuestFiles guest = running(name, name.equals("net") ? "backup" : "default");
      guests.add(guest);
      store.keep(SampleRecords.of(name, 600, name.equals("tpm") ? "a TPM" : "", 0), Map.of());
    }
    store.offer(
        new GuestStore.Offer(
            "m2",
            "kvm2",
            new Member(2, 1),
            THEN,
            1000,
            List.of("network default"),
            List.of(SampleRecords.uuid("a") + " a", SampleRecords.uuid("x") + " twin")));
    store.offer(
        new GuestStore.Offer(
            "m3", "old", new Member(3, 1), THEN.minusSeconds(600), 9999, List.of(), List.of()));
    assertThat(new FailoverCheck(config, store, new ThisMachine("m1", "kvm1"), THEN).play(guests))
        .extracting(Finding::words)
        .containsExactly(
            "if this host died now, 1 of its 5 guests would run again on other hosts",
            "guest b would not run again: it needs 600 MiB, and no other host has more than 400"
                + " left",
            "guest net would not run again: no other host has network backup",
            "guest tpm would not run again: it has a TPM",
            "guest twin would not run again: each other host has another guest with its name or its"
                + " UUID");
  }

  private static GuestFiles running(String name, String network) {
    String status =
        """
        <domstatus state='running' reason='booted' pid='42'>
          <domain type='kvm' id='1'>
            <uuid>%s</uuid>
            <memory unit='KiB'>614400</memory>
            <devices>
              <disk type='file' device='disk'><source file='/%s' index='1'/></disk>
              <interface type='network'><source network='%s' bridge='virbr0'/></interface>
            </devices>
          </domain>
        </domstatus>
        """;
    String xml = status.formatted(SampleRecords.uuid(name), name, network);
    return new GuestFiles(name, DomainStatus.parse(xml, Path.of("/no/libvirt")).orElseThrow());
  }
}
