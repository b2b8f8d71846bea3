// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.libvirt.domain.DirectoryChanges;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.storage.Reason;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/**
 * The open files with the firmware state of one running guest. QEMU changes the UEFI variables in
 * place, so their file is opened once. swtpm replaces its file at each change, so that file is
 * opened again whenever the kernel reports a change. It is looked up in the directory that the
 * guest had, because libvirt puts an empty TPM for a later start into a new directory.
 *
 * <p>Files on shared storage are not held: NFS does not let libvirt delete a directory that has an
 * open file. Thread-safe.
 */
final class OpenFirmwareFiles implements LocalDefinitions.OpenFirmware {
  private final Map<FirmwareKind, FileChannel> channels = new EnumMap<>(FirmwareKind.class);

  /** The open directories, and the watch of the TPM's directory. */
  private final List<Closeable> others = new ArrayList<>();

  private final Consumer<String> log;
  private Optional<OpenVariables> variables = Optional.empty();
  private boolean isClosed;

  /** The open file of the UEFI variables. Its inode tells whether the file was replaced since. */
  private record OpenVariables(FirmwareFile file, long inode) {
    boolean isCurrent() {
      return file.describe().filter(it -> it.inode() == inode).isPresent();
    }
  }

  /**
   * Opens those of the files that are local and can be read.
   *
   * @param log is told if the kernel refuses to watch the TPM's directory
   */
  OpenFirmwareFiles(List<FirmwareFile> files, Consumer<String> log) {
    this.log = log;
    files.forEach(this::hold);
  }

  private synchronized void hold(FirmwareFile file) {
    try {
      OpenDirectory directory = file.openDirectory();
      others.add(directory);
      if (Sharing.of(directory.fileSystemType()) != Sharing.LOCAL) {
        others.removeLast().close();
        return;
      }
      if (file.kind() == FirmwareKind.UEFI_VARIABLES) {
        Optional<OpenVariables> found =
            file.describe().map(it -> new OpenVariables(file, it.inode()));
        reopen(file, directory);
        variables = found.filter(OpenVariables::isCurrent);
      } else if (watch(file, directory)) {
        reopen(file, directory);
      }
    } catch (IOException e) {
      // The file cannot be copied into the record either, and that failure is reported.
    }
  }

  /**
   * Watches the TPM's directory, so that the TPM's file is opened again after each change. Returns
   * false if the directory cannot be watched.
   */
  private synchronized boolean watch(FirmwareFile file, OpenDirectory directory) {
    try {
      others.add(DirectoryChanges.onChange(directory.path(), () -> reopen(file, directory)));
      return true;
    } catch (NoSuchFileException e) {
      return false; // The guest has ended meanwhile.
    } catch (IOException e) {
      log.accept(
          ("%s cannot be watched: %s. If its guest is transient, it may lose its last change of the"
                  + " TPM; raise the limits in /proc/sys/fs/inotify")
              .formatted(directory.path(), Reason.of(e)));
      return false;
    }
  }

  private synchronized void reopen(FirmwareFile file, OpenDirectory directory) {
    if (isClosed) {
      return;
    }
    try {
      Optional.ofNullable(channels.put(file.kind(), file.open(directory)))
          .ifPresent(OpenFirmwareFiles::closeQuietly);
    } catch (NoSuchFileException e) {
      // libvirt has deleted the file, and the open one is the newest that is left.
    } catch (IOException | IllegalStateException e) {
      // The open file is outdated, and must not replace newer state in the record.
      Optional.ofNullable(channels.remove(file.kind())).ifPresent(OpenFirmwareFiles::closeQuietly);
    }
  }

  @Override
  public synchronized GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds)
      throws IOException {
    Map<String, InputStream> parts = new HashMap<>();
    for (Map.Entry<FirmwareKind, FileChannel> open : channels.entrySet()) {
      if (kinds.contains(open.getKey()) && open.getValue().size() > 0) {
        parts.put(open.getKey().part(), Channels.newInputStream(open.getValue().position(0)));
      }
    }
    return parts.isEmpty() ? archive : archive.with(parts);
  }

  @Override
  public synchronized boolean holdsCurrentVariables() {
    return channels.containsKey(FirmwareKind.UEFI_VARIABLES)
        && variables.filter(OpenVariables::isCurrent).isPresent();
  }

  @Override
  public synchronized void close() {
    isClosed = true;
    others.forEach(OpenFirmwareFiles::closeQuietly);
    others.clear();
    channels.values().forEach(OpenFirmwareFiles::closeQuietly);
    channels.clear();
  }

  private static void closeQuietly(Closeable open) {
    try {
      open.close();
    } catch (IOException e) {
      // Nothing was written through it, so nothing is lost.
    }
  }
}
