// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.SplitNotes;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/** Forwards each call about outages to the lockspace that it concerns. Thread-safe. */
record OutageManager(Services services, LockspaceTable table) implements Outages {
  @Override
  public void use(Name lockspace, String path, OutagePort port) {
    services.outagePorts().set(lockspace, path, port);
  }

  @Override
  public void detectSplits(Function<LockspaceSpec, Optional<SplitNotes>> notes) {
    services.outagePorts().setSplitNotes(notes);
  }

  @Override
  public Optional<PromiseMessage> receive(Name lockspace, PromiseMessage message) {
    return keeper(lockspace).flatMap(keeper -> keeper.receive(message));
  }

  @Override
  public void want(Name lockspace, Member host) {
    keeper(lockspace).ifPresent(keeper -> keeper.want(host));
  }

  @Override
  public void depart() {
    table.list().forEach(lockspace -> lockspace.outages().depart());
  }

  @Override
  public Optional<OutageView> view(Name lockspace) {
    return keeper(lockspace).flatMap(OutageKeeper::view);
  }

  @Override
  public boolean lacksWitness(Name lockspace, long hostId) {
    return keeper(lockspace).filter(keeper -> keeper.lacksWitness(hostId)).isPresent();
  }

  @Override
  public boolean isSilent(Name lockspace, Member host) {
    return keeper(lockspace).filter(keeper -> keeper.detector().isSilent(host)).isPresent();
  }

  @Override
  public List<PeerView> peers(Name lockspace) {
    return keeper(lockspace).map(keeper -> keeper.splits().peers()).orElse(List.of());
  }

  private Optional<OutageKeeper> keeper(Name lockspace) {
    return table.find(lockspace).filter(found -> !found.over()).map(Lockspace::outages);
  }
}
