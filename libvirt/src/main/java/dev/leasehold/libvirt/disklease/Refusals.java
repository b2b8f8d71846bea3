// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;
import java.util.regex.Pattern;

/** Refusals of the engine as a person at {@code virsh} should read them. */
final class Refusals {
  /** {@code (EROFS, read-only file system): mount …}. */
  private static final Pattern OF_STORAGE = Pattern.compile("\\(E[A-Z0-9]+, [^)]*\\): \\w");

  private Refusals() {}

  /**
   * A refused acquisition.
   *
   * @param disk that was asked for; what was refused may be an image below it
   */
  static LeaseFailure of(Refusal refusal, Optional<String> disk) {
    if (isBusy(refusal.code())) {
      return new LeaseFailure(LeaseFailure.Kind.BUSY, refusal.message() + below(refusal, disk));
    }
    return new LeaseFailure(
        refusal.code() == ErrorCode.LEADER_LOCKSPACE
            ? LeaseFailure.Kind.ELSEWHERE
            : LeaseFailure.Kind.UNAVAILABLE,
        withRemedy(refusal.message(), refusal.code()));
  }

  /** Whoever reads it may not know that the disks of the two guests have to do with each other. */
  private static String below(Refusal refusal, Optional<String> disk) {
    Optional<String> refused = refusal.lease().flatMap(LeaseRequest::diskPath);
    if (disk.isPresent() && refused.isPresent() && !refused.equals(disk)) {
      return "; disk " + disk.get() + " is based on it, and would be damaged: end that guest first";
    }
    boolean isAlone = refusal.lease().filter(it -> it.mode() == HoldMode.EXCLUSIVE).isPresent();
    return isAlone && refusal.culprit().filter(it -> it.mode() == HoldMode.SHARED).isPresent()
        ? "; that one shares it, or has a disk that is based on it"
        : "";
  }

  /** A refused conversion or registration, of that thing. */
  static LeaseFailure of(String subject, LeaseException e) {
    return isBusy(e.code())
        ? new LeaseFailure(LeaseFailure.Kind.BUSY, words(subject, e))
        : unavailable(subject, e);
  }

  /** Something that cannot be had, whoever uses it. */
  static LeaseFailure unavailable(String subject, LeaseException e) {
    return new LeaseFailure(
        e.code() == ErrorCode.AIO_TIMEOUT ? LeaseFailure.Kind.HANGS : LeaseFailure.Kind.UNAVAILABLE,
        withRemedy(words(subject, e), e.code()));
  }

  private static String words(String subject, LeaseException e) {
    return subject + ": " + (e.detail().isEmpty() ? e.code().sentence() : e.detail());
  }

  /** What the storage says of a file has its remedy in it; other words get the code's. */
  private static String withRemedy(String words, ErrorCode code) {
    boolean said = words.contains(";") || OF_STORAGE.matcher(words).find();
    return said ? words : words + "; " + asPart(code.remedy());
  }

  /** A sentence of its own, as the end of another one. */
  private static String asPart(String sentence) {
    String text = sentence.endsWith(".") ? sentence.substring(0, sentence.length() - 1) : sentence;
    boolean word = text.length() > 1 && Character.isLowerCase(text.charAt(1));
    return word ? Character.toLowerCase(text.charAt(0)) + text.substring(1) : text;
  }

  private static boolean isBusy(ErrorCode code) {
    return code.isInUse() || code == ErrorCode.EUCLEAN;
  }
}
