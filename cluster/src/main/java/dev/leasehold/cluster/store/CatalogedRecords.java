// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore.RecordRoom;
import dev.leasehold.cluster.store.RecordCatalog.Extent;
import dev.leasehold.cluster.store.RecordCopies.Copy;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.function.BiFunction;

/**
 * Records of any name and size on a lease device (docs/decisions/0080-leases-on-a-device.md). The
 * {@link RecordCatalog} gives each record an extent, in which it has its {@link RecordCopies}.
 *
 * <p>A record that fits into its extent is replaced without any lease, so a host that hangs holds
 * up no other writer. The catalog is changed only under the {@link DeviceGuard}: when a record is
 * created, outgrows its extent, is renamed or is removed. A record is whole before the catalog
 * names its extent. Thread-safe.
 */
final class CatalogedRecords implements Records {
  private final HostSystem host;
  private final String path;
  private final Claim.Source claims;

  /** Keeps the threads of this process from polling for the guard against each other. */
  private final Object guardQueue = new Object();

  private volatile Optional<Known> known = Optional.empty();

  /** The catalog as it was read last, so that it is parsed only when it has changed. */
  private record Known(Copy copy, RecordCatalog catalog) {}

  CatalogedRecords(HostSystem host, String path, Claim.Source claims) {
    this.host = host;
    this.path = path;
    this.claims = claims;
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    return reading(device -> {
      Optional<Extent> extent = device.catalog().find(name);
      while (extent.isPresent()) {
        Optional<Copy> copy = device.copies(extent.get()).read();
        if (copy.isPresent()) {
          return Optional.of(copy.get().content());
        }
        Optional<Extent> moved = device.catalog().find(name);
        if (moved.equals(extent)) {
          throw new DamagedRecordException("none of its three copies is sound");
        }
        extent = moved;
      }
      return Optional.empty();
    });
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    int pages = RecordCopies.pagesFor(content.length);
    if (!NAME.matcher(name).matches() || pages > RecordCatalog.MAX_PAGES) {
      throw new IOException(describe(name) + " has an invalid name, or is too long");
    }
    Extent _ =
        writing(device -> {
          Optional<Extent> extent = device.catalog().find(name).filter(it -> it.pages() >= pages);
          if (extent.isPresent() && device.overwrite(name, extent.get(), content)) {
            return extent.get();
          }
          // If the device is full, fail before the guard is taken.
          Extent _ = device.allocate(name, pages);
          return device.guarded(guard -> device.move(name, content, guard));
        });
  }

  @Override
  public boolean rename(String from, String to) throws IOException {
    return change(from, (catalog, extent) -> catalog.without(from).with(to, extent));
  }

  @Override
  public void remove(String name) throws IOException {
    boolean _ = change(name, (catalog, _) -> catalog.without(name));
  }

  /** Changes the catalog if it has a record of this name, and returns whether it had one. */
  private boolean change(String name, BiFunction<RecordCatalog, Extent, RecordCatalog> change)
      throws IOException {
    return reading(device -> device.catalog().find(name).isPresent())
        && writing(device ->
            device.guarded(guard -> {
              RecordCatalog catalog = device.catalog();
              Optional<Extent> extent = catalog.find(name);
              if (extent.isPresent()) {
                device.publish(change.apply(catalog, extent.get()), guard);
              }
              return extent.isPresent();
            }));
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    return reading(device -> List.copyOf(device.catalog().startingWith(prefix).keySet()));
  }

  @Override
  public SortedMap<String, String> stamps(String prefix) throws IOException {
    return reading(device -> device.stamps().read(device.catalog().startingWith(prefix)));
  }

  @Override
  public String describe(String name) {
    return name.isEmpty() ? path : "the record " + name + " on " + path;
  }

  /** Measures the records' pages and their catalog, and returns whichever is fuller. */
  RecordRoom room() throws IOException {
    return reading(device -> {
      RecordCatalog catalog = device.catalog();
      double ofPages = catalog.usedShareOfPages(device.stripes);
      double ofCatalog = (double) catalog.encode().length / DeviceLayout.AREA;
      return ofPages >= ofCatalog
          ? new RecordRoom(ofPages, "its area for the records of guests", enlargement(path))
          : new RecordRoom(
              ofCatalog,
              "its catalog of records",
              "the catalog cannot grow, so move some hosts and their guests to a new cluster");
    });
  }

  /** Returns advice on how to give a device more room for records. */
  static String enlargement(String path) {
    return ("enlarge the device (a logical volume: lvextend --size +1G %1$s, then on each other"
            + " host: lvchange --refresh %1$s)")
        .formatted(ShellWord.of(path));
  }

  @FunctionalInterface
  interface Work<A, T> {
    T with(A argument) throws LeaseException, IOException;
  }

  <T> T reading(Work<OpenDevice, T> work) throws IOException {
    try (BlockStore store = host.storage().openReadOnly(path, LeaseStore.TIMEOUT)) {
      return work.with(new OpenDevice(store));
    } catch (StorageException | LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  <T> T writing(Work<OpenDevice, T> work) throws IOException {
    try (BlockStore store = host.storage().open(path, LeaseStore.TIMEOUT)) {
      return work.with(new OpenDevice(store));
    } catch (StorageException | LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** The device while it is open for one operation. */
  final class OpenDevice {
    private final BlockStore store;
    private final Name lockspace;
    private final long start;

    /** How many stripes this host sees. Another host may have enlarged the device. */
    private final long stripes;

    OpenDevice(BlockStore store) throws LeaseException, IOException {
      DeviceLayout layout = LeaseDevice.required(store, LeaseStore.TIMEOUT).layout();
      this.store = store;
      this.lockspace = layout.lockspace();
      this.start = DeviceRecords.start(layout);
      this.stripes = (host.sizeOf(path) - start) / RecordCopies.STRIPE;
    }

    RecordCopies catalogCopies() {
      return inCatalogStripe(0, RecordCopies.PAGES_PER_STRIPE);
    }

    RecordCopies inCatalogStripe(int page, int pages) {
      long first = (long) RecordCatalog.CATALOG_STRIPE * RecordCopies.PAGES_PER_STRIPE + page;
      return new RecordCopies(store, start, first, pages, 0);
    }

    /** The first unused page of the catalog's stripe, or its end if the device has no catalog. */
    int firstPageBehindCatalog() throws LeaseException, IOException {
      return stripes > RecordCatalog.RECORD_STRIPE
          ? RecordCopies.pagesFor(catalog().encode().length)
          : RecordCopies.PAGES_PER_STRIPE;
    }

    RecordStamps stamps() {
      return new RecordStamps(store, start + RecordCatalog.STAMP_STRIPE * RecordCopies.STRIPE);
    }

    RecordCopies copies(Extent extent) throws IOException {
      if (extent.endPage() > stripes * RecordCopies.PAGES_PER_STRIPE) {
        throw new IOException(
            ("another host has put records beyond the end of %1$s as this host sees it; make this"
                    + " host see the new size (a logical volume: lvchange --refresh %1$s)")
                .formatted(ShellWord.of(path)));
      }
      return new RecordCopies(store, start, extent.firstPage(), extent.pages(), extent.id());
    }

    RecordCatalog catalog() throws LeaseException, IOException {
      Optional<Known> before = known;
      Optional<Copy> copy =
          stripes > RecordCatalog.RECORD_STRIPE
              ? catalogCopies().read(before.map(Known::copy))
              : Optional.empty();
      if (copy.isEmpty()) {
        return RecordCatalog.EMPTY;
      }
      if (before.isPresent()
          && Arrays.equals(before.get().copy().content(), copy.get().content())) {
        return before.get().catalog();
      }
      try {
        RecordCatalog catalog = RecordCatalog.decode(copy.get().content());
        known = Optional.of(new Known(copy.get(), catalog));
        return catalog;
      } catch (DamagedRecordException e) {
        throw new IOException(
            "the catalog of records on %s cannot be used: %s; unless a newer Leasehold has written it, remove it with all records, which may hold the only UEFI variables and TPM state of a dead host's guests: %s"
                .formatted(path, e.getMessage(), catalogCopies().wipingCommand()),
            e);
      }
    }

    /**
     * Replaces a record in its extent. The catalog is read before each transfer, so a slow writer
     * damages at most one copy of another record that has been given these pages meanwhile.
     *
     * @return false if the record has lost that extent meanwhile
     */
    boolean overwrite(String name, Extent extent, byte[] content)
        throws LeaseException, IOException {
      RecordCopies copies = copies(extent);
      stamps().clear(extent);
      try {
        copies.write(content, () -> requireAt(name, extent));
      } catch (LeaseException e) {
        if (e.code() == ErrorCode.ENOENT) {
          return false;
        }
        throw e;
      }
      stamps().renew(extent);
      return true;
    }

    private void requireAt(String name, Extent extent) throws LeaseException {
      try {
        if (!catalog().find(name).equals(Optional.of(extent))) {
          throw ErrorCode.ENOENT.fault(describe(name) + " was moved or removed");
        }
      } catch (IOException e) {
        throw ErrorCode.EIO.fault(Reason.of(e));
      }
    }

    /** Finds free pages for a record, if possible with a quarter more, so that it can grow. */
    Extent allocate(String name, int pages) throws LeaseException, IOException {
      RecordCatalog catalog = catalog();
      return catalog
          .allocate(Math.min(pages + pages / 4, RecordCatalog.MAX_PAGES), stripes)
          .or(() -> catalog.allocate(pages, stripes))
          .orElseThrow(() ->
              new IOException(
                  "the lease device %s has no room for the record %s; %s"
                      .formatted(path, name, enlargement(path))));
    }

    /** Writes a record to a new extent, which then replaces its old one. */
    Extent move(String name, byte[] content, ValidityCheck guard)
        throws LeaseException, IOException {
      Extent extent = allocate(name, RecordCopies.pagesFor(content.length));
      copies(extent).write(content, guard);
      stamps().renew(extent);
      publish(catalog().with(name, extent), guard);
      return extent;
    }

    void publish(RecordCatalog catalog, ValidityCheck guard) throws LeaseException, IOException {
      byte[] content = catalog.encode();
      if (RecordCopies.pagesFor(content.length) > RecordCopies.PAGES_PER_STRIPE) {
        throw new IOException(
            "the catalog of records on %s is full, with %d records; change over to a new lease device"
                .formatted(path, catalog.extents().size()));
      }
      catalogCopies().write(content, guard);
    }

    /** Does work under the guard, which is kept until the writes of that work have landed. */
    <T> T guarded(Work<ValidityCheck, T> work) throws LeaseException, IOException {
      synchronized (guardQueue) {
        try (Claim claim = claims.open()) {
          new DeviceGuard(path).take(lockspace, claim);
          try {
            return work.with(claim::ensureValid);
          } finally {
            claim.drop();
          }
        } catch (LeaseFailure e) {
          throw new IOException(e.message(), e);
        }
      }
    }
  }
}
