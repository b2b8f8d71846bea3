// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.spi.EngineEvents;
import dev.leasehold.ondisk.LeaseException;

/**
 * Tells the journal what has changed since it was told last. Whoever returns from here knows that
 * everything is on record that had changed before he came, whoever wrote it. Thread-safe.
 */
final class JournalWriter {
  private final LeaseJournal journal;
  private final ResourceTable table;
  private final EngineEvents events;
  private boolean failing;

  JournalWriter(LeaseJournal journal, ResourceTable table, EngineEvents events) {
    this.journal = journal;
    this.table = table;
    this.events = events;
  }

  /**
   * Before a lease may be held.
   *
   * @throws LeaseException it is not on record
   */
  synchronized void write() throws LeaseException {
    LeaseJournal.Changes changes = table.takeChanges();
    if (changes.isEmpty()) {
      return;
    }
    try {
      journal.note(changes);
      failing = false;
    } catch (LeaseException | RuntimeException e) {
      table.changedStill(changes);
      throw e;
    }
  }

  /**
   * When something is given up, and has to be whatever happens: it is written with the next one.
   */
  synchronized void writeIfPossible() {
    try {
      write();
    } catch (LeaseException e) {
      if (!failing) {
        failing = true;
        events.tell(listener -> listener.note(String.valueOf(e.getMessage())));
      }
    }
  }
}
