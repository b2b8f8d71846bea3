// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;

/**
 * Who holds a lease.
 *
 * @param hostId the owner's host id; 0 if it is on this host and needs none
 * @param generation the owner's generation; 0 if it is unknown
 * @param hostName the owner's host name for display, see {@link
 *     dev.leasehold.ondisk.HostNames#best}
 * @param alive whether that host is alive, as far as this host knows; empty if that is not known
 * @param local whether the holder is a client of this engine
 * @param mode how the lease is held
 * @param pid the holder's process id on that host, if it is known from the holder note or from this
 *     engine's table
 * @param who the holder's label, e.g. {@code guest web1} or a command line, if known
 * @param guestUuid the guest's UUID, if the holder is a guest and the UUID is known
 * @param disk the disk that the lease is for, if it is known from the same sources
 * @param since when the lease was acquired, in wall-clock time
 * @param sinceExact whether {@code since} was recorded by the owner; otherwise it is estimated from
 *     the owner's clock and may be off by a few renewals
 */
public record LeaseHolder(
    long hostId,
    long generation,
    Optional<String> hostName,
    Optional<Boolean> alive,
    boolean local,
    HoldMode mode,
    OptionalInt pid,
    Optional<String> who,
    Optional<UUID> guestUuid,
    Optional<String> disk,
    Optional<Instant> since,
    boolean sinceExact) {

  private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss");
  private static final DateTimeFormatter DATE_TIME =
      DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss");

  /**
   * Describes the holder in a sentence, for example {@code disk /srv/a.qcow2 is in use by guest
   * web1 (pid 4242) on host kvm3 (host id 3) since 10:21:07}. Text from the disk is made safe for
   * terminals.
   *
   * @param subject what is in use
   * @param now the current time; the date is shown only if the lease was not acquired today
   * @param zone the time zone in which times are shown
   */
  public String sentence(String subject, Instant now, ZoneId zone) {
    String use = mode == HoldMode.SHARED ? " is in shared use" : " is in use";
    boolean isNamed = who.isPresent() || pid.isPresent();
    return subject + use + (isNamed ? " by " + describe(now, zone) : place(now, zone));
  }

  /**
   * Returns what follows the {@link #sentence} in a refusal if the holder's host is unresponsive.
   */
  public String outlook(ErrorCode refusal) {
    if (refusal == ErrorCode.ACQUIRE_OWNED_RETRY) {
      return "; that host is unresponsive, but is not yet known to be dead";
    }
    // Another host id may have the same name.
    String advice = ". Once its power is off, run: leasehold fenced " + hostId;
    if (refusal == ErrorCode.ACQUIRE_OWNED_NO_TIMEOUT) {
      return "; that host is unresponsive and has no watchdog, so it may still write" + advice;
    }
    boolean isDeadSharer = refusal == ErrorCode.EAGAIN && alive.equals(Optional.of(false));
    return isDeadSharer ? "; that host is unresponsive" + advice : "";
  }

  /** Like {@link #sentence} without the subject: who holds the lease, where, and since when. */
  public String describe(Instant now, ZoneId zone) {
    return who.map(LeaseHolder::printable).orElse("a process") + identity() + place(now, zone);
  }

  /**
   * Describes the holder's host and the time of the acquisition. The text begins with a space,
   * followed for example by {@code on host kvm3 (host id 3) since 10:21:07}.
   */
  public String place(Instant now, ZoneId zone) {
    StringBuilder text = new StringBuilder(local ? " on this host" : " on host");
    if (hostId != 0) {
      hostName.ifPresent(name -> text.append(local ? ", " : " ").append(printable(name)));
      text.append(hostName.isPresent() || local ? " (host id " : " id ");
      text.append(Long.toUnsignedString(hostId)).append(hostName.isPresent() || local ? ")" : "");
    }
    since.ifPresent(
        at -> text.append(sinceExact ? " since " : " since about ").append(at(at, now, zone)));
    return text.toString();
  }

  /** The identifiers of the holder for a message, for example {@code (uuid 6b5f…, pid 4242)}. */
  private String identity() {
    List<String> parts = new ArrayList<>();
    guestUuid.ifPresent(uuid -> parts.add("uuid " + uuid));
    pid.ifPresent(p -> parts.add("pid " + p));
    return parts.isEmpty() ? "" : " (" + String.join(", ", parts) + ")";
  }

  private static String at(Instant time, Instant now, ZoneId zone) {
    ZonedDateTime local = time.atZone(zone);
    boolean today = local.toLocalDate().equals(LocalDate.ofInstant(now, zone));
    return (today ? TIME : DATE_TIME).format(local);
  }

  private static String printable(String text) {
    return text.codePoints()
        .map(c -> Character.isISOControl(c) || Character.getType(c) == Character.FORMAT ? '?' : c)
        .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
        .toString();
  }
}
