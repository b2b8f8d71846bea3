// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.io.Serial;
import java.util.regex.Pattern;

/** An operation on a lease or a store has failed. The message says why, and what to do. */
public final class LeaseFailure extends Exception {
  @Serial private static final long serialVersionUID = 1L;

  /** Matches the storage layer's messages, which already contain a remedy. */
  private static final Pattern OF_STORAGE = Pattern.compile("\\(E[A-Z0-9]+, [^)]*\\): \\w");

  /** The kinds of failure that callers tell apart. */
  public enum Kind {
    /** Another holder has the lease. */
    BUSY,
    /** The operation is not possible with this set-up, or not at the moment. */
    UNAVAILABLE,
    /** The storage does not answer. */
    HANGS,
    /** A directory that a person has named does not exist. */
    MISSING
  }

  private final Kind kind;

  /** Creates a failure with a message for the administrator. */
  public LeaseFailure(Kind kind, String message) {
    super(message);
    this.kind = kind;
  }

  /** A failure of the kind {@link Kind#UNAVAILABLE}. */
  public static LeaseFailure unavailable(String message) {
    return new LeaseFailure(Kind.UNAVAILABLE, message);
  }

  /**
   * A fault of the engine or the storage, with its remedy.
   *
   * @param subject what the message begins with
   */
  public static LeaseFailure unavailable(String subject, LeaseException e) {
    return new LeaseFailure(
        e.code() == ErrorCode.AIO_TIMEOUT ? Kind.HANGS : Kind.UNAVAILABLE,
        withRemedy(describe(subject, e), e.code()));
  }

  /** Returns the subject, a colon, and the description of the error. */
  public static String describe(String subject, LeaseException e) {
    return subject + ": " + (e.detail().isEmpty() ? e.code().sentence() : e.detail());
  }

  /** Appends the general remedy of an error code to a message that has none of its own. */
  public static String withRemedy(String message, ErrorCode code) {
    boolean hasRemedy = message.contains(";") || OF_STORAGE.matcher(message).find();
    return hasRemedy ? message : message + "; " + asClause(code.remedy());
  }

  /** Turns a sentence into a clause that can end another sentence. */
  public static String asClause(String sentence) {
    String text = sentence.endsWith(".") ? sentence.substring(0, sentence.length() - 1) : sentence;
    boolean isPlainWord = text.length() > 1 && Character.isLowerCase(text.charAt(1));
    return isPlainWord ? Character.toLowerCase(text.charAt(0)) + text.substring(1) : text;
  }

  /** Returns the kind of this failure. */
  public Kind kind() {
    return kind;
  }

  /** Returns the message, which is never null. */
  public String message() {
    return String.valueOf(getMessage());
  }
}
