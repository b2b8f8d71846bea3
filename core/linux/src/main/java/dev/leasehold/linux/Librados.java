// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.leasehold.linux.ffi.CephCalls;
import dev.leasehold.linux.ffi.Errno;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;

/** {@link Ceph} through librados and librbd. */
final class Librados implements Ceph {
  /** RBD_FEATURE_EXCLUSIVE_LOCK of librbd's API. */
  private static final long EXCLUSIVE_LOCK = 1 << 2;

  private static final String TIMEOUT_SECONDS = "10";
  private static final List<String> TIMEOUTS =
      List.of("client_mount_timeout", "rados_mon_op_timeout", "rados_osd_op_timeout");

  /**
   * A request that changes nothing. The monitor checks the client's capabilities first, and only
   * then finds that the address is none (docs/spec/late-writes.md 9).
   */
  private static final String BLOCKLIST_NOBODY =
      "{\"prefix\": \"osd blocklist\", \"blocklistop\": \"add\", \"addr\": \"nobody/0\"}";

  private static final MemorySegment NULL = MemorySegment.NULL;

  private final CephCalls ceph;
  private final long cluster;

  private Librados(CephCalls ceph, long cluster) {
    this.ceph = ceph;
    this.cluster = cluster;
  }

  static Ceph connect(Login login) throws IOException {
    CephCalls ceph = CephCalls.load().orElseThrow(() -> new IOException("librbd is not installed"));
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment handle = arena.allocate(JAVA_LONG);
      check(ceph.call("rados_create", handle, login.user().orElse("admin")));
      Librados client = new Librados(ceph, handle.get(JAVA_LONG, 0));
      try {
        client.logIn(login);
        return client;
      } catch (IOException e) {
        client.close();
        throw e;
      }
    }
  }

  private void logIn(Login login) throws IOException {
    set("err_to_stderr", "false");
    set("log_to_stderr", "false");
    if (login.configuration().isPresent()) {
      check(ceph.call("rados_conf_read_file", cluster, login.configuration().get()));
    } else {
      int _ = ceph.call("rados_conf_read_file", cluster, NULL); // The host may have no such file.
    }
    // A site may have configured these for QEMU, whose log and socket must stay its own.
    set("log_file", "");
    set("admin_socket", "");
    for (String timeout : TIMEOUTS) {
      set(timeout, TIMEOUT_SECONDS);
    }
    if (!login.monitors().isEmpty()) {
      set("mon_host", String.join(";", login.monitors()));
    }
    if (login.key().isPresent()) {
      set("key", login.key().get());
    }
    check(ceph.call("rados_connect", cluster));
  }

  private void set(String option, String value) throws IOException {
    check(ceph.call("rados_conf_set", cluster, option, value));
  }

  @Override
  public boolean mayBlocklist() throws IOException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment commands = arena.allocateFrom(ADDRESS, arena.allocateFrom(BLOCKLIST_NOBODY));
      int result =
          ceph.call("rados_mon_command", cluster, commands, 1, NULL, 0, NULL, NULL, NULL, NULL);
      if (result != -Errno.EINVAL && result != -Errno.EACCES) {
        check(result);
      }
      return result != -Errno.EACCES;
    }
  }

  @Override
  public boolean blocklistsOnBreakingALock() throws IOException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment value = arena.allocate(16);
      check(
          ceph.call(
              "rados_conf_get", cluster, "rbd_blocklist_on_break_lock", value, value.byteSize()));
      return value.getString(0).equals("true");
    }
  }

  @Override
  public boolean hasExclusiveLock(String image) throws IOException {
    List<String> parts = List.of(image.split("/", 3));
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment handle = arena.allocate(JAVA_LONG);
      check(ceph.call("rados_ioctx_create", cluster, parts.getFirst(), handle));
      long pool = handle.get(JAVA_LONG, 0);
      try {
        int _ = ceph.call("rados_ioctx_set_namespace", pool, parts.size() == 3 ? parts.get(1) : "");
        // An image that is opened read-only is neither watched nor locked.
        check(ceph.call("rbd_open_read_only", pool, parts.getLast(), handle, NULL));
        long opened = handle.get(JAVA_LONG, 0);
        MemorySegment features = arena.allocate(JAVA_LONG);
        int result = ceph.call("rbd_get_features", opened, features);
        int _ = ceph.call("rbd_close", opened);
        check(result);
        return (features.get(JAVA_LONG, 0) & EXCLUSIVE_LOCK) != 0;
      } finally {
        int _ = ceph.call("rados_ioctx_destroy", pool);
      }
    }
  }

  private static void check(int result) throws IOException {
    if (result < 0) {
      throw new IOException(Errno.describe(-result));
    }
  }

  @Override
  public void close() {
    int _ = ceph.call("rados_shutdown", cluster);
  }
}
