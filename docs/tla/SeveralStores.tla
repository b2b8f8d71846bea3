--------------------------- MODULE SeveralStores ---------------------------
(***************************************************************************)
(* When a guest counts as lost in a cluster with several lease stores      *)
(* (docs/guide/stores.md, "High availability").                                  *)
(*                                                                         *)
(* Two hosts, the primary store "P", which also has the guest's record,    *)
(* and the additional store "A". One guest has two disks, whose            *)
(* leases lie in any of these stores. A host has a generation in each      *)
(* store, and can lose each store alone. That a lease has one holder is    *)
(* taken from the other models.                                            *)
(***************************************************************************)
EXTENDS Naturals

CONSTANTS MostFaults, \* how often a host loses a store or dies
          MostActs,   \* how often a person starts the guest or changes its disks
          Without     \* the rule that is taken out, or "nothing"

Hosts  == {1, 2}
Stores == {"P", "A"}
Disks  == {1, 2}
Nobody == <<0, 0>>
Has(rule) == Without # rule

VARIABLES
  dog,     \* whether the hosts have watchdogs
  gen,     \* gen[h][s]: the generation of host h in store s
  link,    \* link[h][s]: "in"; "cut" (unreachable, lease still valid); "dead" (expired)
  down,    \* the hosts that have died
  lease,   \* the leader record of each disk
  proc,    \* the guest's process on each host
  note,    \* what each host's own disk says about the end of its last process
  noted,   \* the hosts whose own disk says that they have begun a failover
  rec,     \* the guest's record in the primary store
  attempt, \* the record by which each host is starting the guest
  faults, acts,
  \* The following only serve to state the properties.
  data,    \* the version of the guest's set of images
  runs,    \* how many processes the guest has had
  fate,    \* "runs", "lost" or "stopped"; then "told" once a store shows the stop, or
           \* "unheard" if a failover begins before that
  wrong    \* what a failover has done wrong

vars == <<dog, gen, link, down, lease, proc, note, noted, rec, attempt, faults, acts,
          data, runs, fate, wrong>>

NoProc    == [run |-> 0, disks |-> {}, stores |-> {}]
NoNote    == [run |-> 0, why |-> "none", data |-> 0]
NoAttempt == [run |-> 0]

Me(h, s)    == <<h, gen[h][s]>>
In(h, s)    == link[h][s] = "in"
Runs(h)     == proc[h].run # 0
HasLeft(m, s) == gen[m[1]][s] > m[2]
IsOver(m, s)  == HasLeft(m, s) \/ link[m[1]][s] = "dead"
InUse(d)    == ~lease[d].free /\ ~IsOver(lease[d].owner, lease[d].store)

RecordOf(h, run, disks, leases, version) ==
  [run |-> run, member |-> Me(h, "P"), data |-> version, end |-> "none", tried |-> FALSE,
   disks |-> disks,
   lease |-> [d \in disks |-> [store |-> leases[d].store, lver |-> leases[d].lver,
                               owner |-> leases[d].owner, starter |-> Nobody]]]

Init ==
  /\ dog \in BOOLEAN
  \* The generations differ from store to store.
  /\ gen = [h \in Hosts |-> [s \in Stores |-> IF s = "P" THEN 1 ELSE 2]]
  /\ link = [h \in Hosts |-> [s \in Stores |-> "in"]]
  /\ \E at \in {<<"P", "P">>, <<"P", "A">>, <<"A", "A">>} :
       /\ lease = [d \in Disks |-> [store |-> at[d], lver |-> 1, owner |-> Me(1, at[d]), free |-> FALSE]]
       /\ proc = [h \in Hosts |-> IF h = 1 THEN [run |-> 1, disks |-> Disks, stores |-> {at[1], at[2]}]
                                           ELSE NoProc]
  /\ rec = RecordOf(1, 1, Disks, lease, 0)
  /\ note = [h \in Hosts |-> NoNote] /\ attempt = [h \in Hosts |-> NoAttempt]
  /\ down = {} /\ noted = {} /\ faults = 0
  /\ acts = IF dog THEN 0 ELSE MostActs
  /\ data = 0 /\ runs = 1 /\ fate = "runs" /\ wrong = {}

----------------------------------------------------------------------------
(* Faults *)

End(h, why) == /\ proc' = [proc EXCEPT ![h] = NoProc]
               /\ note' = [note EXCEPT ![h] = [run |-> proc[h].run, why |-> why, data |-> data]]

Cut(h, s) ==
  /\ In(h, s) /\ faults < MostFaults /\ faults' = faults + 1
  /\ s = "P" \/ s \in proc[h].stores
  /\ link' = [link EXCEPT ![h][s] = "cut"]
  /\ UNCHANGED <<dog, gen, down, lease, proc, note, noted, rec, attempt, acts, data, runs, fate, wrong>>

\* The host stops the guests that have a lease in the store, and only those.
Expire(h, s) ==
  /\ link[h][s] = "cut" /\ link' = [link EXCEPT ![h][s] = "dead"]
  /\ IF s \in proc[h].stores THEN End(h, "store lost") /\ fate' = "lost"
                             ELSE UNCHANGED <<proc, note, fate>>
  /\ UNCHANGED <<dog, gen, down, lease, noted, rec, attempt, faults, acts, data, runs, wrong>>

Rejoin(h, s) ==
  /\ h \notin down /\ link[h][s] = "dead"
  /\ link' = [link EXCEPT ![h][s] = "in"] /\ gen' = [gen EXCEPT ![h][s] = @ + 1]
  /\ UNCHANGED <<dog, down, lease, proc, note, noted, rec, attempt, faults, acts, data, runs, fate, wrong>>

\* Without a watchdog, the guest of a host that hangs goes on running.
Die(h) ==
  /\ h \notin down /\ faults < MostFaults /\ faults' = faults + 1
  /\ down' = down \cup {h} /\ link' = [link EXCEPT ![h] = [s \in Stores |-> "dead"]]
  /\ attempt' = [attempt EXCEPT ![h] = NoAttempt]
  /\ IF dog /\ Runs(h) THEN proc' = [proc EXCEPT ![h] = NoProc] /\ fate' = "lost"
                       ELSE UNCHANGED <<proc, fate>>
  /\ UNCHANGED <<dog, gen, lease, note, noted, rec, acts, data, runs, wrong>>

----------------------------------------------------------------------------
(* The host of the guest *)

MayRelease(h, d) ==
  /\ ~lease[d].free /\ d \notin proc[h].disks
  /\ In(h, lease[d].store) /\ lease[d].owner = Me(h, lease[d].store)

\* The release of a lease in an additional store tells nothing while one in "P" stays held.
Release(h, d) ==
  /\ MayRelease(h, d) /\ lease' = [lease EXCEPT ![d].free = TRUE]
  /\ fate' = IF fate = "stopped" /\ d \in rec.disks
                /\ (lease[d].store = "P" \/ \A e \in Disks : lease[e].store # "P")
             THEN "told" ELSE fate
  /\ UNCHANGED <<dog, gen, link, down, proc, note, noted, rec, attempt, faults, acts, data, runs, wrong>>

Refresh(h) ==
  /\ Runs(h) /\ In(h, "P")
  /\ rec' = RecordOf(h, proc[h].run, proc[h].disks, lease, data) /\ noted' = noted \ {h}
  /\ UNCHANGED <<dog, gen, link, down, lease, proc, note, attempt, faults, acts, data, runs, fate, wrong>>

MayRecordEnd(h) ==
  /\ In(h, "P") /\ note[h].run = rec.run /\ rec.end = "none"
  /\ note[h].why = "store lost" => Has("record the loss")

RecordEnd(h) ==
  /\ MayRecordEnd(h)
  /\ rec' = [rec EXCEPT !.end = IF note[h].data # rec.data /\ Has("compare the last disks")
                                THEN "withdrawn" ELSE note[h].why]
  /\ fate' = IF fate = "stopped" /\ rec.run = runs THEN "told" ELSE fate
  /\ UNCHANGED <<dog, gen, link, down, lease, proc, note, noted, attempt, faults, acts, data, runs, wrong>>

----------------------------------------------------------------------------
(* People *)

Stop(h) ==
  /\ Runs(h) /\ h \notin down /\ End(h, "on purpose") /\ fate' = "stopped"
  /\ UNCHANGED <<dog, gen, link, down, lease, noted, rec, attempt, faults, acts, data, runs, wrong>>

\* A snapshot: the guest gets a new image, which its record must name first.
Snapshot(h) ==
  /\ Runs(h) /\ h \notin down /\ acts < MostActs /\ acts' = acts + 1 /\ data' = data + 1
  /\ IF In(h, "P") THEN rec' = RecordOf(h, proc[h].run, proc[h].disks, lease, data')
                   ELSE (rec.run # proc[h].run \/ ~Has("record a new disk first")) /\ UNCHANGED rec
  /\ UNCHANGED <<dog, gen, link, down, lease, proc, note, noted, attempt, faults, runs, fate, wrong>>

\* Disk 2 is copied to a network disk. That needs no lease, so nothing can refuse it. Only a guest
\* without a lease in "P" outlives its record for long enough.
MoveAway(h) ==
  /\ 2 \in proc[h].disks /\ "P" \notin proc[h].stores /\ In(h, lease[2].store)
  /\ acts < MostActs /\ acts' = acts + 1 /\ data' = data + 1
  /\ lease' = [lease EXCEPT ![2].free = TRUE]
  /\ proc' = [proc EXCEPT ![h].disks = {1}, ![h].stores = {lease[1].store}]
  /\ UNCHANGED <<dog, gen, link, down, note, noted, rec, attempt, faults, runs, fate, wrong>>

\* The leases after a start. The lease of disk 2 may move from "P" to "A", and forgets its version.
Taken(h, disks, moves) ==
  [d \in Disks |->
     IF d \notin disks THEN lease[d]
     ELSE IF d = 2 /\ moves /\ lease[d].store = "P"
          THEN [store |-> "A", lver |-> 1, owner |-> Me(h, "A"), free |-> FALSE]
          ELSE [lease[d] EXCEPT !.lver = @ + 1, !.owner = Me(h, lease[d].store), !.free = FALSE]]

MayTake(h, disks, moves) ==
  /\ \A d \in disks : In(h, lease[d].store) /\ ~InUse(d)
  /\ moves => In(h, "A") /\ 2 \in disks /\ lease[2].store = "P"

Run(h, disks) ==
  /\ runs' = runs + 1 /\ fate' = "runs"
  /\ proc' = [proc EXCEPT ![h] = [run |-> runs', disks |-> disks,
                                  stores |-> {lease'[d].store : d \in disks}]]

\* A start by hand. While the primary store is away, it leaves the record as it is.
Start(h, moves) ==
  /\ acts < MostActs /\ acts' = acts + 1
  /\ \A o \in Hosts : ~Runs(o)
  /\ attempt[h] = NoAttempt /\ MayTake(h, Disks, moves)
  /\ lease' = Taken(h, Disks, moves) /\ Run(h, Disks)
  /\ IF In(h, "P") THEN rec' = RecordOf(h, runs', Disks, lease', data) /\ noted' = noted \ {h}
                   ELSE (h \notin noted \/ ~Has("note the attempt")) /\ UNCHANGED <<rec, noted>>
  /\ UNCHANGED <<dog, gen, link, down, note, attempt, faults, data, wrong>>

----------------------------------------------------------------------------
(* Failover *)

Was(d) == rec.lease[d]
IsSame(d)   == lease[d].store = Was(d).store /\ lease[d].lver = Was(d).lver
IsOrphan(d) == /\ IsSame(d) /\ ~lease[d].free
               /\ lease[d].owner = IF Has("owner by store") THEN Was(d).owner ELSE rec.member

\* Why a lease that was given back does not prove a stop on purpose.
IsExcused(d) ==
  \/ rec.tried \/ rec.end = "store lost"
  \/ /\ Has("an orphan in P excuses")
     /\ Was(d).store # "P" \/ ~Has("no excuse in P")
     /\ \E e \in rec.disks : IsOrphan(e) /\ (Was(e).store = "P" \/ ~Has("only an orphan in P"))

IsUntouched(d) ==
  \/ IsOrphan(d)
  \/ IsSame(d) /\ IsExcused(d)
  \/ /\ lease[d].store = Was(d).store /\ lease[d].lver = Was(d).lver + 1
     /\ lease[d].owner = Was(d).starter

\* Only a store in which the guest has a lease says anything about the guest.
HasEnded == \/ dog \/ rec.tried
            \/ \E d \in rec.disks : HasLeft(Was(d).owner, Was(d).store)
            \/ ~Has("its own stores") /\ HasLeft(rec.member, "P")

MayBegin(h) ==
  /\ In(h, "P") /\ ~Runs(h) /\ \A o \in Hosts : attempt[o] = NoAttempt \/ ~In(o, "P")
  /\ attempt[h] = NoAttempt /\ ~(note[h].run = rec.run /\ note[h].why = "on purpose")
  /\ rec.end # "withdrawn" /\ (rec.end # "on purpose" \/ ~Has("the record vetoes"))
  /\ \A d \in rec.disks : In(h, Was(d).store) /\ IsUntouched(d) /\ ~InUse(d)
  /\ \E d \in rec.disks : IsOver(Was(d).owner, Was(d).store)
  /\ HasEnded

Begin(h) ==
  /\ MayBegin(h)
  /\ rec' = [rec EXCEPT !.tried = TRUE,
                        !.lease = [d \in rec.disks |-> [Was(d) EXCEPT !.lver = lease[d].lver,
                                                           !.starter = Me(h, Was(d).store)]]]
  /\ attempt' = [attempt EXCEPT ![h] = rec'] /\ noted' = noted \cup {h}
  /\ wrong' = IF fate = "told" THEN wrong \cup {"stopped"} ELSE wrong
  /\ fate' = IF fate = "stopped" THEN "unheard" ELSE fate
  /\ UNCHANGED <<dog, gen, link, down, lease, proc, note, faults, acts, data, runs>>

\* libvirt asks for the leases. The guest runs if each has the next version, and the record says so.
Take(h, moves) ==
  /\ attempt[h] # NoAttempt /\ (moves => ~Has("a failover moves no lease"))
  /\ LET by == attempt[h] IN
     /\ MayTake(h, by.disks, moves) /\ lease' = Taken(h, by.disks, moves)
     /\ IF /\ In(h, "P")
           /\ Has("the next version") =>
                \A d \in by.disks : /\ lease'[d].store = by.lease[d].store
                                    /\ lease'[d].lver = by.lease[d].lver + 1
        THEN /\ Run(h, by.disks) /\ rec' = RecordOf(h, runs', by.disks, lease', data)
             /\ noted' = noted \ {h}
             /\ wrong' = wrong \cup (IF by.data # data THEN {"old data"} ELSE {})
                               \cup (IF by.run # runs THEN {"stopped"} ELSE {})
        ELSE UNCHANGED <<proc, rec, noted, runs, fate, wrong>>
  /\ attempt' = [attempt EXCEPT ![h] = NoAttempt]
  /\ UNCHANGED <<dog, gen, link, down, note, faults, acts, data>>

\* The start fails before it has any lease, or the daemon is restarted.
GiveUp(h) ==
  /\ attempt[h] # NoAttempt /\ attempt' = [attempt EXCEPT ![h] = NoAttempt]
  /\ UNCHANGED <<dog, gen, link, down, lease, proc, note, noted, rec, faults, acts, data, runs, fate, wrong>>

Next == \E h \in Hosts :
  \/ \E s \in Stores : Cut(h, s) \/ Expire(h, s) \/ Rejoin(h, s)
  \/ \E d \in Disks : Release(h, d)
  \/ \E moves \in BOOLEAN : Start(h, moves) \/ Take(h, moves)
  \/ Die(h) \/ Refresh(h) \/ RecordEnd(h) \/ Stop(h) \/ Snapshot(h) \/ MoveAway(h)
  \/ Begin(h) \/ GiveUp(h)

Spec == Init /\ [][Next]_vars

----------------------------------------------------------------------------
(* Properties *)

OneProcess == ~(Runs(1) /\ Runs(2))

\* No failover starts a guest whose stop has reached a store, or that has run since it was chosen.
StaysStopped == "stopped" \notin wrong

NewestData == "old data" \notin wrong

IsQuiet == \A h \in Hosts : /\ attempt[h] = NoAttempt /\ ~MayRecordEnd(h)
                            /\ \A d \in Disks : ~MayRelease(h, d)
                            /\ \A s \in Stores : link[h][s] # "cut"

\* A host gave a lease back, and was cut off from the record before it could say why. No store
\* tells that from a stop on purpose or a change of the disks, so the guest is reported as down.
IsUnexplained ==
  /\ rec.end = "none" /\ ~In(rec.member[1], "P")
  /\ \E d \in rec.disks : /\ lease[d].free
                          /\ Was(d).store = "P" \/ \A e \in rec.disks : Was(e).store # "P"

\* Once all has settled, each host that has all stores may restart a lost guest. Exempt are a run
\* that its record does not describe, and a start that had the leases while the record was away.
LostIsRestarted ==
  (/\ fate = "lost" /\ dog /\ IsQuiet /\ ~IsUnexplained
   /\ rec.run = runs /\ rec.data = data
   /\ \A d \in rec.disks : lease[d].lver <= Was(d).lver + 1
                           /\ (lease[d].lver > Was(d).lver => lease[d].owner = Was(d).starter))
  => \A h \in Hosts : (\A s \in Stores : In(h, s)) => MayBegin(h)
=============================================================================
