// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.virtlockd.rpc;

import java.nio.charset.StandardCharsets;

/**
 * The payload of a reply with status {@link RpcHeader#ERROR} (docs/spec/libvirt-lockd.md 4).
 * libvirt shows {@code message} as it is; the numbers only classify. What else the structure may
 * have is never sent.
 *
 * @param code libvirt's error code
 * @param domain which part of libvirt says it
 * @param prefix tells people its kind, as the original composes a message
 * @param errno of a system call that failed, else {@link #NONE}
 */
public record RpcError(int code, int domain, String prefix, String text, int errno) {
  /** Something that should not be. */
  public static final int INTERNAL_ERROR = 1;

  /** An argument that is not valid. */
  public static final int INVALID_ARG = 8;

  /** Not on this connection. */
  public static final int OPERATION_DENIED = 29;

  /** The system refused. */
  public static final int SYSTEM_ERROR = 38;

  /** The call itself is wrong. */
  public static final int RPC = 39;

  /** Not now. */
  public static final int OPERATION_INVALID = 55;

  /** Somebody else has it. */
  public static final int RESOURCE_BUSY = 87;

  private static final int DOMAIN_RPC = 7;
  private static final int DOMAIN_LOCKSPACE = 51;
  private static final int LEVEL_ERROR = 2;
  private static final int NONE = -1;

  /** What stands before an optional value, and in its place. */
  private static final int PRESENT = 1;

  private static final int ABSENT = 0;

  /** Room for any sentence, far below what the protocol allows. */
  private static final int MAX_MESSAGE = 4096;

  private static RpcError of(int code, int domain, String prefix, String text) {
    return new RpcError(code, domain, prefix, shortened(text), NONE);
  }

  /** So that a path of 65536 bytes in a message does not make the reply undecodable. */
  private static String shortened(String text) {
    if (text.getBytes(StandardCharsets.UTF_8).length <= MAX_MESSAGE) {
      return text;
    }
    int end = text.offsetByCodePoints(0, Math.min(text.codePointCount(0, text.length()), 1000));
    return text.substring(0, end) + "...";
  }

  /** 1. */
  public static RpcError internal(String text) {
    return of(INTERNAL_ERROR, DOMAIN_LOCKSPACE, "internal error: ", text);
  }

  /** 8: flag bits that a procedure does not know. */
  public static RpcError unsupportedFlags(int flags) {
    return of(
        INVALID_ARG, DOMAIN_RPC, "", "unsupported flags (0x" + Integer.toHexString(flags) + ")");
  }

  /** 29. */
  public static RpcError denied(String text) {
    return of(OPERATION_DENIED, DOMAIN_RPC, "operation forbidden: ", text);
  }

  /** 38: a system call failed with {@code errno}; the text says of what, and why. */
  public static RpcError system(String text, int errno) {
    return new RpcError(SYSTEM_ERROR, DOMAIN_LOCKSPACE, "", shortened(text), errno);
  }

  /** 39. */
  public static RpcError rpc(String text) {
    return of(RPC, DOMAIN_RPC, "", text);
  }

  /** 55. */
  public static RpcError invalid(String text) {
    return of(OPERATION_INVALID, DOMAIN_RPC, "Requested operation is not valid: ", text);
  }

  /** 87. */
  public static RpcError busy(String text) {
    return of(RESOURCE_BUSY, DOMAIN_LOCKSPACE, "resource busy: ", text);
  }

  /** For people. */
  public String message() {
    return prefix + text;
  }

  /** Its bytes. */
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
