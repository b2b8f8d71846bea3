// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import java.nio.charset.StandardCharsets;

/**
 * The payload of a reply with status {@link RpcHeader#ERROR} (docs/spec/libvirt-lockd.md 4).
 * libvirt shows {@code message} as it is; the numbers only classify. The other fields of libvirt's
 * structure are never sent.
 *
 * @param code libvirt's error code
 * @param domain the part of libvirt that the error is attributed to
 * @param prefix the start of the message, which names the kind of error as virtlockd does
 * @param errno of a system call that failed, else {@link #NONE}
 */
public record RpcError(int code, int domain, String prefix, String text, int errno) {
  /** The code for an internal error. */
  public static final int INTERNAL_ERROR = 1;

  /** The code for an invalid argument. */
  public static final int INVALID_ARG = 8;

  /** The code for an operation that is forbidden on this connection. */
  public static final int OPERATION_DENIED = 29;

  /** The code for a failed system call. */
  public static final int SYSTEM_ERROR = 38;

  /** The code for a malformed call. */
  public static final int RPC = 39;

  /** The code for an operation that is not valid in the current state. */
  public static final int OPERATION_INVALID = 55;

  /** The code for a resource that another owner holds. */
  public static final int RESOURCE_BUSY = 87;

  private static final int DOMAIN_RPC = 7;
  private static final int DOMAIN_LOCKSPACE = 51;
  private static final int LEVEL_ERROR = 2;
  private static final int NONE = -1;

  /** The XDR markers for an optional value that is present, and for one that is absent. */
  private static final int PRESENT = 1;

  private static final int ABSENT = 0;

  /**
   * The longest text in bytes that is sent unshortened, which is far below the protocol's limit.
   */
  private static final int MAX_MESSAGE = 4096;

  private static RpcError of(int code, int domain, String prefix, String text) {
    return new RpcError(code, domain, prefix, shortened(text), NONE);
  }

  /** Truncates a long text, so that a path of 65536 bytes does not make the reply undecodable. */
  private static String shortened(String text) {
    if (text.getBytes(StandardCharsets.UTF_8).length <= MAX_MESSAGE) {
      return text;
    }
    int end = text.offsetByCodePoints(0, Math.min(text.codePointCount(0, text.length()), 1000));
    return text.substring(0, end) + "...";
  }

  /** An {@link #INTERNAL_ERROR} with this text. */
  public static RpcError internal(String text) {
    return of(INTERNAL_ERROR, DOMAIN_LOCKSPACE, "internal error: ", text);
  }

  /** An {@link #INVALID_ARG} for flag bits that a procedure does not know. */
  public static RpcError unsupportedFlags(int flags) {
    return of(
        INVALID_ARG, DOMAIN_RPC, "", "unsupported flags (0x" + Integer.toHexString(flags) + ")");
  }

  /** An {@link #OPERATION_DENIED} with this text. */
  public static RpcError denied(String text) {
    return of(OPERATION_DENIED, DOMAIN_RPC, "operation forbidden: ", text);
  }

  /**
   * A {@link #SYSTEM_ERROR}: a system call failed with {@code errno}. The text says which, and why.
   */
  public static RpcError system(String text, int errno) {
    return new RpcError(SYSTEM_ERROR, DOMAIN_LOCKSPACE, "", shortened(text), errno);
  }

  /** An {@link #RPC} error with this text. */
  public static RpcError rpc(String text) {
    return of(RPC, DOMAIN_RPC, "", text);
  }

  /** An {@link #OPERATION_INVALID} with this text. */
  public static RpcError invalid(String text) {
    return of(OPERATION_INVALID, DOMAIN_RPC, "Requested operation is not valid: ", text);
  }

  /** A {@link #RESOURCE_BUSY} with this text. */
  public static RpcError busy(String text) {
    return of(RESOURCE_BUSY, DOMAIN_LOCKSPACE, "resource busy: ", text);
  }

  /** The whole message that libvirt shows: prefix and text. */
  public String message() {
    return prefix + text;
  }

  /** Returns the message of an error that libvirt has encoded. */
  public static String messageIn(byte[] payload) throws XdrException {
    XdrReader error = new XdrReader(payload);
    int code = error.number();
    int _ = error.number();
    return error.number() == PRESENT ? shortened(error.text()) : "error " + code + " of libvirt";
  }

  /** The XDR encoding of this error. */
  public byte[] encode() {
    return new XdrWriter()
        .number(code)
        .number(domain)
        .number(PRESENT)
        .text(message())
        .number(LEVEL_ERROR)
        .number(ABSENT)
        .number(PRESENT)
        .text(prefix + "%s")
        .number(PRESENT)
        .text(text)
        .number(ABSENT)
        .number(errno)
        .number(NONE)
        .number(ABSENT)
        .toBytes();
  }
}
