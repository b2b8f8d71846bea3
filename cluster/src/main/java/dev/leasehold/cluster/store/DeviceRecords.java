// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The small records of a lease device, which lie behind its last slot
 * (docs/decisions/0082-hosts-publish-their-times.md). Each has one page in each of its {@link
 * RecordCopies}. A removed record has no content.
 *
 * <p>The name of a record gives its position, so hosts need not agree on one: a device has room for
 * the record of each host id and for the {@link #SINGLE} records. Thread-safe.
 *
 * @param device its path
 */
record DeviceRecords(Storage storage, String device) implements Records {

  /** The bytes that the records take on a device. */
  static final long BYTES = RecordCopies.STRIPE;

  private static final String HOST = "host-";

  /** The records that exist once. A new name is added at the end; there is room for six. */
  private static final List<String> SINGLE =
      List.of("settings", "successor", "format", "maintenance", "setup", "recovery");

  private static List<String> allNames() {
    return Stream.concat(
            IntStream.rangeClosed(1, DeviceLayout.HOSTS).mapToObj(id -> HOST + id), SINGLE.stream())
        .toList();
  }

  /** Where the records of a device begin. */
  static long start(DeviceLayout layout) {
    return DeviceLayout.slotOffset(layout.slots() - 1) + DeviceLayout.AREA;
  }

  private static RecordCopies copies(BlockStore open, int position) throws LeaseException {
    long start = start(LeaseDevice.required(open, LeaseStore.TIMEOUT).layout());
    return new RecordCopies(open, start, position, 1, 0);
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    int position = allNames().indexOf(name);
    if (position < 0) {
      return Optional.empty();
    }
    try (BlockStore open = storage.openReadOnly(device, LeaseStore.TIMEOUT)) {
      return copies(open, position)
          .read()
          .map(RecordCopies.Copy::content)
          .filter(content -> content.length > 0);
    } catch (StorageException | LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    int position = allNames().indexOf(name);
    if (position < 0 || RecordCopies.pagesFor(content.length) > 1) {
      throw new IOException("the lease device " + device + " has no room for the record " + name);
    }
    try (BlockStore open = storage.open(device, LeaseStore.TIMEOUT)) {
      copies(open, position).write(content, ValidityCheck.NONE);
    } catch (StorageException | LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Always fails, because the name of a record gives its position. */
  @Override
  public boolean rename(String from, String to) throws IOException {
    throw new IOException(describe(from) + " cannot be renamed");
  }

  @Override
  public void remove(String name) throws IOException {
    if (read(name).isPresent()) {
      replace(name, new byte[0]);
    }
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    List<String> names = new ArrayList<>();
    for (String name : allNames()) {
      if (name.startsWith(prefix) && read(name).isPresent()) {
        names.add(name);
      }
    }
    return names.stream().sorted().toList();
  }

  @Override
  public String describe(String name) {
    return "the record " + name + " on " + device;
  }
}
