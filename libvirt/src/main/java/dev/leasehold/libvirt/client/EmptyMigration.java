// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.virtlockd.rpc.Message;
import dev.leasehold.libvirt.virtlockd.rpc.MessageReader;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.libvirt.virtlockd.rpc.RpcHeader;
import dev.leasehold.libvirt.virtlockd.rpc.XdrException;
import dev.leasehold.libvirt.virtlockd.rpc.XdrWriter;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.function.IntPredicate;

/**
 * Ends the QEMU of a guest that may run on another host, by telling libvirt that a migration has
 * succeeded (docs/spec/libvirt-api.md, "Ending an old copy").
 *
 * <p>After any other end, libvirt gives the guest's images and UEFI variables to root. NFS checks
 * the permissions at each write, so the guest on the other host would get I/O errors. {@code virsh}
 * cannot send the first and the last step of a migration alone, so this class sends them in
 * libvirt's protocol. An instance serves one connection, and is not thread-safe.
 */
final class EmptyMigration {
  private static final int PROGRAM = 0x20008086;
  private static final int VERSION = 1;

  // The procedures, in the order in which virsh calls them.
  private static final int AUTHENTICATE = 66;
  private static final int OPEN = 1;
  private static final int BEGIN = 302;
  private static final int CONFIRM = 307;

  // The flags are those of virDomainMigrateFlags in libvirt's public API.
  private static final int PERSIST_DEST = 0x8;
  private static final int CHANGE_PROTECTION = 0x100;
  private static final int OFFLINE = 0x400;

  private static final int PRESENT = 1;
  private static final int EMPTY = 0;
  private static final int NO_FLAGS = 0;
  private static final int NO_ID = -1;
  private static final int NOT_CANCELLED = 0;

  private static final int SIGCONT = 18;
  private static final int SIGSTOP = 19;

  private final MessageReader replies;
  private final OutputStream calls;
  private int serial;

  EmptyMigration(InputStream replies, OutputStream calls) {
    this.replies = new MessageReader(replies::read);
    this.calls = calls;
  }

  /**
   * Ends the guest's process. If the connection is closed before, libvirt gives the migration up.
   *
   * @param signal see {@link Libvirt#endCopy}
   */
  void end(String uri, Guest guest, IntPredicate signal) throws LibvirtException {
    call(AUTHENTICATE, new XdrWriter());
    call(OPEN, new XdrWriter().number(PRESENT).text(uri).number(NO_FLAGS));
    // For an offline migration libvirt asks QEMU nothing, and accepts devices that cannot migrate.
    call(BEGIN, about(guest).number(CHANGE_PROTECTION | OFFLINE | PERSIST_DEST));

    // On libvirt's SIGTERM, QEMU would write to its images. A stopped QEMU gets SIGKILL 10 s later.
    // libvirt finds the guest by its UUID, so the signal also proves that the migration has begun
    // for this process, and not for a later one.
    if (!signal.test(SIGSTOP)) {
      throw LibvirtException.refused(
          "process %d has ended already, or only root may end it".formatted(guest.pid()));
    }
    try {
      call(CONFIRM, about(guest).number(EMPTY).number(CHANGE_PROTECTION).number(NOT_CANCELLED));
    } catch (LibvirtException e) {
      // A libvirt that has not answered may have sent its SIGTERM, so QEMU then stays stopped.
      if (e.isRefusal()) {
        boolean _ = signal.test(SIGCONT);
      }
      throw e;
    }
  }

  /** Returns the beginning of both steps: the guest, and an empty list of parameters. */
  private static XdrWriter about(Guest guest) {
    return new XdrWriter().text(guest.name()).uuid(guest.uuid()).number(NO_ID).number(EMPTY);
  }

  private void call(int procedure, XdrWriter arguments) throws LibvirtException {
    RpcHeader header =
        new RpcHeader(PROGRAM, VERSION, procedure, RpcHeader.CALL, serial++, RpcHeader.OK);
    String error;
    try {
      calls.write(new Message(header, arguments.toBytes()).encode());
      calls.flush();
      Message reply = replies.next().orElseThrow(() -> new IOException("the connection has ended"));
      if (reply.header().equals(header.reply(RpcHeader.OK))) {
        return;
      }
      if (!reply.header().equals(header.reply(RpcHeader.ERROR))) {
        throw new IOException("it has sent another message than the reply");
      }
      error = RpcError.messageIn(reply.payload());
    } catch (IOException | XdrException e) {
      throw LibvirtException.unanswered("libvirt has not answered: " + e.getMessage());
    }
    throw LibvirtException.refused(error);
  }
}
