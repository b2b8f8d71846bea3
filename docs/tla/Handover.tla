----------------------------- MODULE Handover -----------------------------
(* A migration hands the lease of one disk from its source to its destination, while a third host
   wants that lease. The source offers a share when its CPUs have stopped, and the destination takes
   the share with one write and without a ballot.

   Each step reads or writes one sector. A live host waits for its write before it sends the next
   one, so its late write is just a step that comes late. The last write of a dead host may land at
   any time, or never. That ballots choose one owner for each version is the subject of PaxosLease:
   here the second phase of a ballot is one step, and so is taking the migration lease.
   docs/internals/tla.md maps the actions to the code. *)
EXTENDS Naturals

CONSTANTS MaxLver,  \* no ballot is begun for a later version
          Rivals,   \* what the third host may be: see the variable "rival"
          Without   \* the name of a rule that is left out, or "nothing"

Has(rule) == Without # rule
Nobody == 0
Source == 1
Dest == 2
Third == 3
Hosts == {Source, Dest, Third}

VARIABLES
  leader,     \* the leader record; "direct" says that its owner has written it
  sector,     \* each host's sector: the version of its dblock, RELEASED, and the shared mark
  chosen,     \* the owner that the ballots have chosen for each version
  task,       \* what each daemon is doing with the lease
  hold,       \* what each daemon has granted, and recorded in its journal
  process,    \* each host's user of the disk: "none", "incoming", "starting", "running", "stopped", "gone"
  migration,  \* the holder of the migration lease
  failed,     \* whether the migration has failed
  dead,       \* the host that has died
  rival       \* "writer" and "reader" follow sanlock's rules and ignore the migration lease;
              \* "incoming" is a restore or a second migration, which may want to run at any time

disk == <<leader, sector, chosen>>
world == <<process, migration, failed, dead, rival>>
vars == <<disk, task, hold, world>>

Sector(lver, released, mark) == [lver |-> lver, released |-> released, mark |-> mark]
Blank == Sector(0, FALSE, FALSE)
Task(step, lver) == [step |-> step, lver |-> lver, unread |-> {}, sharers |-> {}]
Idle == Task("idle", 0)

Init ==
  /\ leader = [lver |-> 1, owner |-> Source, free |-> FALSE, direct |-> TRUE]
  /\ sector = [h \in Hosts |-> IF h = Source THEN Sector(1, FALSE, FALSE) ELSE Blank]
  /\ chosen = [v \in 1..MaxLver |-> IF v = 1 THEN Source ELSE Nobody]
  /\ task = [h \in Hosts |-> Idle]
  /\ hold = [h \in Hosts |-> IF h = Source THEN "exclusive" ELSE "none"]
  /\ process = [h \in Hosts |-> IF h = Source THEN "running" ELSE "none"]
  /\ migration = Nobody /\ failed = FALSE /\ dead = Nobody /\ rival \in Rivals

Alive(h) == h # dead
Arrives(h) == h = Dest \/ (h = Third /\ rival = "incoming")
Reads(h) == h = Third /\ rival = "reader"
HasSanlock(h) == h = Third /\ rival # "incoming"
Needs(h) == process[h] \in {"starting", "running"}
WantsShare(h) == Reads(h) \/ (Arrives(h) /\ hold[h] = "none")

At(h, step) == task[h].step = step
Do(h, next) == task' = [task EXCEPT ![h] = IF Alive(h) THEN next ELSE Idle]
Then(h, step) == Do(h, [task[h] EXCEPT !.step = step])
ThenScan(h, step) == Do(h, [task[h] EXCEPT !.step = step, !.unread = Hosts \ {h}])
Grant(h, mode) == hold' = [hold EXCEPT ![h] = IF Alive(h) THEN mode ELSE "none"]
Write(h, content) == sector' = [sector EXCEPT ![h] = content] /\ UNCHANGED <<leader, chosen>>
WriteLeader(record) == leader' = record /\ UNCHANGED <<sector, chosen>>
Writes == {"phase 1", "commit", "share", "free", "unmark", "release", "mark"}

(* ---- acquisition and conversion by ballot (docs/spec/algorithms.md 3.2, 3.7, 3.8) ---- *)

GivenUp ==
  LET owners == sector[leader.owner]
  IN ~leader.direct /\ (owners.lver > leader.lver \/ (owners.lver = leader.lver /\ owners.released))

Begin(h) ==
  /\ At(h, "idle") /\ Needs(h)
  /\ \/ hold[h] = "none"
     \/ hold[h] = "shared" /\ ~Reads(h) /\ (Arrives(h) => process[h] = "running")
  /\ leader.free \/ leader.owner \in {h, dead} \/ GivenUp
  /\ leader.lver < MaxLver
  /\ Do(h, Task("phase 1", IF sector[h].lver > leader.lver THEN sector[h].lver ELSE leader.lver + 1))
  /\ UNCHANGED <<disk, hold>>

Phase1(h) ==
  /\ At(h, "phase 1") /\ Write(h, Sector(task[h].lver, FALSE, sector[h].mark))
  /\ ThenScan(h, "scan") /\ UNCHANGED hold

Scan(h) ==
  /\ At(h, "scan") /\ UNCHANGED <<disk, hold>>
  /\ \E other \in task[h].unread :
       IF sector[other].lver > task[h].lver THEN Do(h, Idle)
       ELSE Do(h, [task[h] EXCEPT !.unread = @ \ {other},
                                  !.sharers = IF sector[other].mark /\ ~WantsShare(h) THEN @ \cup {other} ELSE @])

\* A loser writes the leader record for a winner that has not done so, and retracts a win of its
\* own that it has abandoned.
Phase2(h) ==
  LET v == task[h].lver IN
  /\ At(h, "scan") /\ task[h].unread = {} /\ UNCHANGED <<sector, hold>>
  /\ IF chosen[v] = Nobody
     THEN chosen' = [chosen EXCEPT ![v] = h] /\ Then(h, "commit") /\ UNCHANGED leader
     ELSE /\ leader' = IF leader.lver >= v \/ At(chosen[v], "commit") THEN leader
                       ELSE [lver |-> v, owner |-> chosen[v], free |-> chosen[v] = h, direct |-> chosen[v] = h]
          /\ Do(h, Idle) /\ UNCHANGED chosen

Commit(h) ==
  /\ At(h, "commit") /\ WriteLeader([lver |-> task[h].lver, owner |-> h, free |-> FALSE, direct |-> TRUE])
  /\ Then(h, IF WantsShare(h) THEN "share" ELSE "judge") /\ UNCHANGED hold

\* The winner reads the sector of each sharer again. sanlock erases the sector of a dead sharer.
Judge(h) ==
  /\ At(h, "judge") /\ UNCHANGED hold
  /\ \E other \in task[h].sharers :
       IF sector[other].mark /\ Alive(other)
       THEN Do(h, Task(IF hold[h] = "shared" THEN "free" ELSE "release", task[h].lver)) /\ UNCHANGED disk
       ELSE /\ Do(h, [task[h] EXCEPT !.sharers = @ \ {other}])
            /\ IF sector[other].mark /\ HasSanlock(h) THEN Write(other, Blank) ELSE UNCHANGED disk

Win(h) ==
  /\ At(h, "judge") /\ task[h].sharers = {} /\ Grant(h, "exclusive") /\ UNCHANGED disk
  /\ IF sector[h].mark THEN Then(h, "unmark") ELSE Do(h, Idle)

Unmark(h) == At(h, "unmark") /\ Write(h, [sector[h] EXCEPT !.mark = FALSE]) /\ Do(h, Idle) /\ UNCHANGED hold

\* On the source this write is the offer.
Share(h) == At(h, "share") /\ Write(h, Sector(task[h].lver, TRUE, TRUE)) /\ Grant(h, "shared") /\ Then(h, "free")

Free(h) ==
  /\ At(h, "free") /\ WriteLeader([lver |-> task[h].lver, owner |-> h, free |-> TRUE, direct |-> TRUE])
  /\ Do(h, Idle) /\ UNCHANGED hold

GiveUp(h) == Grant(h, "none") /\ Do(h, Task("release", 0)) /\ UNCHANGED disk

Release(h) ==
  /\ At(h, "release") /\ Write(h, Sector(sector[h].lver, TRUE, FALSE)) /\ UNCHANGED hold
  /\ Do(h, IF leader.owner = h /\ leader.direct /\ ~leader.free THEN Task("free", leader.lver) ELSE Idle)

CleanUp(h) == At(h, "idle") /\ process[h] = "gone" /\ hold[h] # "none" /\ GiveUp(h)

\* sanlock erases its own dblock after some failed acquisitions (docs/spec/algorithms.md 3.6, 3.7).
Erase(h) ==
  /\ HasSanlock(h) /\ Alive(h) /\ At(h, "idle") /\ hold[h] = "none"
  /\ Write(h, Blank) /\ UNCHANGED <<task, hold>>

(* ---- the share without a ballot ---- *)

ReadLeader(h) ==
  /\ At(h, "idle") /\ Arrives(h) /\ Needs(h) /\ hold[h] = "none"
  /\ leader.owner # h /\ leader.direct /\ leader.lver < MaxLver /\ sector[h].lver <= leader.lver
  /\ Do(h, Task("look", leader.lver)) /\ UNCHANGED <<disk, hold>>

\* The code also gives up if it sees a later ballot here. That only saves a write.
ReadOffer(h) ==
  LET owners == sector[chosen[task[h].lver]]
      offered == owners.lver = task[h].lver /\ owners.mark /\ (Has("an offer is released") => owners.released)
  IN /\ At(h, "look") /\ UNCHANGED <<disk, hold>>
     /\ IF Has("await the offer") => offered THEN Then(h, "mark") ELSE Do(h, Idle)

Mark(h) ==
  /\ At(h, "mark") /\ UNCHANGED hold
  /\ Write(h, Sector(task[h].lver + 1, FALSE, TRUE))
  /\ IF Has("check after the mark") THEN ThenScan(h, "check") ELSE Then(h, "check")

Check(h) ==
  /\ At(h, "check")
  /\ \E other \in task[h].unread :
       IF sector[other].lver > task[h].lver THEN GiveUp(h)
       ELSE Do(h, [task[h] EXCEPT !.unread = @ \ {other}]) /\ UNCHANGED <<disk, hold>>

Accept(h) ==
  /\ At(h, "check") /\ task[h].unread = {}
  /\ IF leader.lver = task[h].lver THEN Grant(h, "shared") /\ Do(h, Idle) /\ UNCHANGED disk ELSE GiveUp(h)

\* The destination's daemon restarts before the grant, or gives up after an I/O without an answer.
Restart ==
  /\ Alive(Dest) /\ task[Dest].step \in {"mark", "check"}
  /\ IF Has("retract after a restart") \/ ~sector[Dest].mark THEN GiveUp(Dest)
     ELSE Grant(Dest, "shared") /\ Do(Dest, Idle) /\ UNCHANGED disk

(* ---- the source's daemon ---- *)

Offer ==
  /\ At(Source, "idle") /\ hold[Source] = "exclusive"
  /\ process[Source] = "stopped" \/ (~Has("share late") /\ migration # Nobody)
  /\ Grant(Source, "shared") /\ Do(Source, Task("share", sector[Source].lver)) /\ UNCHANGED disk

\* The source releases the lease for a destination with sanlock, which takes no migration lease. This
\* destination has taken it, but any read of that lease may get no answer.
Yield ==
  /\ At(Source, "idle") /\ hold[Source] = "exclusive" /\ process[Source] = "stopped"
  /\ ~Has("no answer is not no")
  /\ GiveUp(Source)

\* A holder note is written only after the grant.
Drop ==
  /\ At(Source, "idle") /\ hold[Source] = "shared" /\ process[Source] = "stopped"
  /\ \E h \in Hosts : Arrives(h) /\ sector[h].mark /\ (Has("await the note") /\ Alive(h) => hold[h] = "shared")
  /\ GiveUp(Source)

Daemons ==
  \/ Restart \/ Offer \/ Yield \/ Drop
  \/ \E h \in Hosts : \/ Begin(h) \/ Phase1(h) \/ Scan(h) \/ Phase2(h) \/ Commit(h) \/ Judge(h) \/ Win(h)
                      \/ Unmark(h) \/ Share(h) \/ Free(h) \/ Release(h) \/ CleanUp(h) \/ Erase(h)
                      \/ ReadLeader(h) \/ ReadOffer(h) \/ Mark(h) \/ Check(h) \/ Accept(h)

(* ---- libvirt and its processes ---- *)

Becomes(h, state) == process' = [process EXCEPT ![h] = state]
Leaves(h) == migration' = IF migration = h THEN Nobody ELSE migration

Launch(h) ==
  /\ process[h] = "none" /\ Becomes(h, IF h = Dest THEN "incoming" ELSE "starting") /\ UNCHANGED failed
  /\ IF Arrives(h) THEN (Has("one destination") => migration = Nobody) /\ migration' = h ELSE UNCHANGED migration

SwitchOver ==
  /\ process[Source] = "running" /\ process[Dest] = "incoming"
  /\ process' = [process EXCEPT ![Source] = "stopped", ![Dest] = "starting"] /\ UNCHANGED <<migration, failed>>

Run(h) ==
  /\ process[h] = "starting" /\ Becomes(h, "running") /\ UNCHANGED <<migration, failed>>
  /\ hold[h] = "exclusive" \/ (hold[h] = "shared" /\ (Has("convert back") => h # Source))

Arrived(h) ==
  /\ migration = h /\ process[h] = "running" /\ (Has("keep the migration lease") => hold[h] = "exclusive")
  /\ Leaves(h) /\ UNCHANGED <<process, failed>>

Finish ==
  /\ process[Source] = "stopped" /\ process[Dest] = "running"
  /\ Becomes(Source, "gone") /\ UNCHANGED <<migration, failed>>

\* The two sides learn of a failure independently, so the source may want to resume although the
\* destination runs.
FailAtSource == process[Source] = "stopped" /\ Becomes(Source, "starting") /\ failed' = TRUE /\ UNCHANGED migration
FailAtDest == process[Dest] \in {"incoming", "starting"} /\ Becomes(Dest, "gone") /\ Leaves(Dest) /\ failed' = TRUE
RivalEnds == process[Third] = "running" /\ Becomes(Third, "gone") /\ Leaves(Third) /\ UNCHANGED failed

Libvirt ==
  \/ SwitchOver \/ Finish \/ FailAtSource \/ FailAtDest \/ RivalEnds
  \/ \E h \in Hosts : Launch(h) \/ Run(h) \/ Arrived(h)

Die(h) ==
  /\ dead = Nobody /\ dead' = h /\ failed' = TRUE /\ Becomes(h, "gone") /\ Leaves(h)
  /\ hold' = [hold EXCEPT ![h] = "none"]
  /\ \E last \in {Idle, IF task[h].step \in Writes THEN Task(task[h].step, task[h].lver) ELSE Idle} :
       task' = [task EXCEPT ![h] = last]
  /\ UNCHANGED <<disk, rival>>

Next ==
  \/ Daemons /\ UNCHANGED world
  \/ Libvirt /\ UNCHANGED <<disk, task, hold, dead, rival>>
  \/ \E h \in {Source, Dest} : Die(h)

Spec == Init /\ [][Next]_vars

(* ---- invariants ---- *)

OneWriter == \A a, b \in Hosts : process[a] = "running" /\ process[b] = "running" => a = b \/ Reads(a) \/ Reads(b)

ExclusiveIsAlone == \A a, b \in Hosts : hold[a] = "exclusive" /\ hold[b] # "none" => a = b

\* Unless the migration fails, nobody can write between the source and the destination.
NoGap == hold[Third] = "exclusive" => failed

\* What HA concludes from the lease while the guest's record still names the source and version 1.
Holds(h) == (leader.owner = h /\ ~leader.free /\ ~GivenUp) \/ (Has("a mark is no stop") /\ sector[h].mark)
WasTaken == Has("a dblock is a trace") /\ sector[Dest].lver > 1
Failover == dead = Source /\ Holds(Source) /\ ~WasTaken
Alarm == WasTaken /\ IF Holds(Dest) THEN dead = Dest ELSE dead = Source

\* A guest that a death has ended is restarted or reported, unless somebody else wants its disk.
NoSilentLoss ==
  LET hasEnded(h) == process[h] \in {"none", "gone"} /\ hold[h] = "none" /\ At(h, "idle")
  IN dead # Nobody /\ hasEnded(Source) /\ hasEnded(Dest) /\ process[Third] = "none" => Failover \/ Alarm
=============================================================================
