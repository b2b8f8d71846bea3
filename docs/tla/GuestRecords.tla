--------------------------- MODULE GuestRecords ---------------------------
(* The record of one guest is a set of sealed files, and readers take the file with the highest
   version (RecordVersion). A write or a removal may land at any time after it was sent, or never. A
   host may freeze at any step and lose the guest's lease meanwhile. The share's writer has no key,
   but he can delete files, damage them, and put old ones back.

   A run is one exclusive grant of the lease, and its rank is the lver of that grant. Host n gets
   grant n. Listings are atomic. The random id, which breaks the last ties, is left out of the
   order: a reader takes any of the files that tie. *)
EXTENDS Naturals, FiniteSets, TLC

CONSTANTS Grants,   \* the number of hosts, each of which gets the lease once
          Writes,   \* at most this many records are sent
          Attacks,  \* the share's writer interferes at most this often
          Without   \* the name of a rule that is left out, or "nothing"

Has(rule) == Without # rule
Hosts == 1..Grants
Max(numbers) == CHOOSE n \in numbers : \A other \in numbers : other <= n

VARIABLES
  lver,      \* the version of the lease, and the host that has got it last
  held,      \* whether that host still holds it exclusively
  flight,    \* the records that were sent and have not landed
  landed,    \* all records that have ever landed
  files,     \* the records in the sound files
  damaged,   \* the names of the damaged files
  marks,     \* the versions in the "seen" marks
  seen,      \* for each host: the highest version that it remembers on its own disk
  attacks

lease == <<lver, held>>
store == <<files, damaged, marks>>
vars == <<lease, flight, landed, store, seen, attacks>>

(* ---- versions ---- *)

(* The kind of a record is also its precedence. Ended stands for each end that is not on purpose,
   for a restart attempt, and for the record that is put back after a failed restart. *)
Running == 0
Ended == 1
Stopped == 2

Zero == [epoch |-> 0, rank |-> 0, revision |-> 0, kind |-> Running]
Version(r) == [epoch |-> r.epoch, rank |-> r.rank, revision |-> r.revision, kind |-> r.kind]

Below(a, b) ==
  IF a.epoch # b.epoch THEN a.epoch < b.epoch
  ELSE IF a.rank # b.rank /\ Has("rank") THEN a.rank < b.rank
  ELSE IF a.revision # b.revision THEN a.revision < b.revision
  ELSE a.kind < b.kind /\ Has("precedence")

Highest(records) == {r \in records : \A other \in records : ~Below(r, other)}

(* "saved" says that a record has the last firmware state of its run.
   A record also has a version, and two fields that only the invariants read: "stops" counts the stops on
   purpose from which it derives, and "first" says that its epoch was begun by a host that had found
   no record of its own run. *)
Opening(epoch, rank) ==
  [epoch |-> epoch, rank |-> rank, revision |-> 0, kind |-> Running, stops |-> 0, first |-> TRUE,
   saved |-> FALSE]

(* A stop on purpose leaps over every revision that other amendments can reach. *)
Amended(r, kind) ==
  [epoch |-> r.epoch, rank |-> r.rank, kind |-> kind, first |-> r.first, saved |-> r.saved,
   revision |-> r.revision + IF kind = Stopped /\ Has("a stop leaps") THEN Writes ELSE 1,
   stops |-> r.stops + IF kind = Stopped THEN 1 ELSE 0]

InNextEpoch(r) == [r EXCEPT !.epoch = @ + 1, !.revision = 0, !.first = FALSE]

(* ---- reading ---- *)

Store == [files |-> files, damaged |-> damaged, marks |-> marks]

(* The records that a host with this memory may accept; empty if the record is unreadable. *)
Accepted(s, memory) ==
  {r \in Highest(s.files) :
     /\ \A name \in s.damaged : name.epoch < r.epoch
     /\ Has("remember") => ~Below(r, memory)
     /\ Has("obey marks") => \A mark \in s.marks : ~Below(r, mark)}

(* Whether a host that accepts a record gets the last firmware state of its run, from any file. *)
HasLastFirmware(s, r) ==
  \/ r.saved
  \/ Has("merge firmware") /\ \E f \in s.files : f.epoch = r.epoch /\ f.rank = r.rank /\ f.saved

(* What a host learns from one read: a record or none, and the highest epoch with a good seal. *)
Views(s, memory) ==
  LET epoch == Max({v.epoch : v \in s.files \cup s.marks \cup {memory}})
      accepted == Accepted(s, memory)
  IN IF accepted = {} THEN {[found |-> {}, epoch |-> epoch]}
     ELSE {[found |-> {r}, epoch |-> r.epoch] : r \in accepted}

(* The mark that a host writes if the record is older than the version that it remembers. *)
MarkOf(s, memory) ==
  IF Has("mark") /\ \E r \in Highest(s.files) : Below(r, memory) THEN {memory} ELSE {}

Raised(memory, records) ==
  IF \E r \in records : Below(memory, r) THEN Version(CHOOSE r \in records : TRUE) ELSE memory

(* Without the share's writer NewestStays shows that no memory refuses anything, so none is kept. *)
Remember(h, records) ==
  seen' = IF Attacks = 0 THEN seen ELSE [seen EXCEPT ![h] = Raised(@, records)]

(* ---- writing ---- *)

Sent == flight \cup landed
Named(r, name) == [name |-> name] @@ r

(* A process may write a file of its own again, unless a write to that file may still land. The
   model keeps no owners: whoever writes such a file is the process that has created it. Any write
   may take a new id instead, as a restarted daemon does. *)
Names(r) ==
  LET used == {other.name : other \in {other \in Sent : other.epoch = r.epoch}}
      busy == IF Has("new id") THEN {other.name : other \in flight} ELSE {}
  IN IF ~Has("own files") THEN {[epoch |-> 0, id |-> 0]}
     ELSE {[epoch |-> r.epoch, id |-> Cardinality(used) + 1]}
          \cup IF r.revision = 0 THEN {} ELSE used \ busy

Send(r) == /\ Cardinality(Sent) < Writes
           /\ \E name \in Names(r) : flight' = flight \cup {Named(r, name)}

(* The record of a running guest. Only the first record of a run begins an epoch. *)
RunRecord(view, rank) ==
  IF \E r \in view.found : r.rank = rank
  THEN LET next == Amended(CHOOSE r \in view.found : TRUE, Running)
       IN IF Has("a run keeps its epoch") THEN next ELSE InNextEpoch(next)
  ELSE Opening(view.epoch + 1, rank)

Init ==
  /\ lver = 0 /\ held = FALSE
  /\ flight = {} /\ landed = {} /\ files = {} /\ damaged = {} /\ marks = {}
  /\ seen = [h \in Hosts |-> Zero] /\ attacks = 0

(* ---- the lease ---- *)

(* A start, a migration, or the takeover from a host that counts as dead. *)
Grant == /\ lver < Grants /\ lver' = lver + 1 /\ held' = TRUE
         /\ UNCHANGED <<flight, landed, store, seen, attacks>>

Release == held /\ held' = FALSE /\ UNCHANGED <<lver, flight, landed, store, seen, attacks>>

(* ---- the hosts ---- *)

(* What a host may have read before it got the lease. *)
Earlier(h) == {[found |-> {}, epoch |-> 0]}
              \cup {[found |-> {r}, epoch |-> r.epoch] : r \in {r \in landed : r.rank < h}}

(* A host reads the record, checks that it holds the lease, and writes if a second read finds the
   same record. That record was then the newest at the moment of the check, so this is one step.
   Without the first read the host may have lost the lease before it reads. Without the second read
   it may have read before it got the lease. *)
RecordRun(h) ==
  /\ IF Has("read before the check") THEN held /\ h = lver ELSE h <= lver
  /\ \E view \in Views(Store, seen[h]) \cup IF Has("read after the check") THEN {} ELSE Earlier(h) :
       Send(RunRecord(view, h)) /\ Remember(h, view.found)
  /\ UNCHANGED <<lease, landed, store, attacks>>

(* A host that freezes between its read and its write is the same as a write that lands late. A
   person may have a stop recorded at any time. Other ends are recorded once the run has lost its
   lease, and from then on the run's own host adds the last firmware state. *)
Amend(h) == \E r \in Accepted(Store, seen[h]), kind \in {Ended, Stopped} :
  LET isOver == ~held \/ r.rank < lver
      saved == HasLastFirmware(Store, r) \/ (isOver /\ h = r.rank)
      next == [Amended(r, kind) EXCEPT !.saved = saved]
  IN /\ kind = Ended => isOver
     /\ Send(IF Has("amend in the epoch") THEN next ELSE InNextEpoch(next))
     /\ Remember(h, {r})
     /\ UNCHANGED <<lease, landed, store, attacks>>

Poll(h) ==
  /\ Remember(h, Accepted(Store, seen[h])) /\ marks' = marks \cup MarkOf(Store, seen[h])
  /\ UNCHANGED <<lease, flight, landed, files, damaged, attacks>>

(* ---- the storage ---- *)

Put(r) == files' = {f \in files : f.name # r.name} \cup {r} /\ damaged' = damaged \ {r.name}

(* The host of a run remembers its record only if it learns that the write has succeeded. *)
Land == \E r \in flight :
  /\ flight' = flight \ {r} /\ landed' = landed \cup {r} /\ Put(r)
  /\ (r.kind = Running /\ Remember(r.rank, {r})) \/ UNCHANGED seen
  /\ UNCHANGED <<lease, marks, attacks>>

(* A writer removes only what it has listed. Here it may remove any lower epoch, and do so again. *)
Remove == \E f \in files, r \in IF Has("remove afterwards") THEN landed ELSE Sent :
  /\ IF Has("remove only lower epochs") THEN f.name.epoch < r.name.epoch
     ELSE f.name # r.name /\ \E listed \in landed : listed.name = f.name /\ Below(listed, r)
  /\ files' = files \ {f}
  /\ UNCHANGED <<lease, flight, landed, damaged, marks, seen, attacks>>

(* ---- the share's writer ---- *)

Delete == \/ \E f \in files : files' = files \ {f} /\ UNCHANGED <<damaged, marks>>
          \/ marks # {} /\ marks' = {} /\ UNCHANGED <<files, damaged>>

(* He can also make up a name, with an epoch that no host will reach. *)
Damage == \E name \in {f.name : f \in files} \cup {[epoch |-> 99, id |-> 0]} :
  /\ damaged' = damaged \cup {name} /\ files' = {f \in files : f.name # name} /\ UNCHANGED marks

Replay == \E r \in landed \ files : Put(r) /\ UNCHANGED marks

Attack == /\ attacks < Attacks /\ attacks' = attacks + 1 /\ (Delete \/ Damage \/ Replay)
          /\ UNCHANGED <<lease, flight, landed, seen>>

Next == \/ \E h \in Hosts : RecordRun(h) \/ Amend(h) \/ Poll(h)
        \/ Grant \/ Release \/ Land \/ Remove \/ Attack

Spec == Init /\ [][Next]_vars

(* ---- until the share's writer interferes ---- *)

ForNewest(Holds(_, _)) == attacks = 0 => \A new \in Highest(files), old \in landed : Holds(new, old)

(* Once the record of a run has landed, no record of an earlier run is the newest. *)
NoEarlierRun == ForNewest(LAMBDA new, old : new.rank >= old.rank)

(* The one exception to the next three invariants: a host has sent the first record of its run twice,
   and a late record of an earlier run has landed in between, so that the two have different epochs. *)
IsSecondOpening(new, old) == new.first /\ new.epoch > old.epoch

(* A stop on purpose yields only to a later run, or to a record that derives from as many stops. *)
StopStands == ForNewest(LAMBDA new, old :
  new.rank = old.rank => new.stops >= old.stops \/ IsSecondOpening(new, old))

(* A run that has been recorded as ended does not count as running again. *)
EndStands == ForNewest(LAMBDA new, old :
  new.rank = old.rank /\ old.kind = Ended => new.kind # Running \/ IsSecondOpening(new, old))

(* Once the last firmware state of a run has landed, each reader of that run's record gets it. *)
FirmwareStands == ForNewest(LAMBDA new, old :
  new.rank = old.rank /\ old.saved => HasLastFirmware(Store, new) \/ IsSecondOpening(new, old))

(* The highest version that has ever landed is neither removed nor overwritten by a lower one. *)
NewestStays == attacks = 0 => \A old \in landed : \E f \in files : ~Below(f, old)

(* No two writes to one file are ever in flight. *)
OneWriter == \A a, b \in flight : a.name = b.name => a = b

(* ---- always ---- *)

(* No host accepts a version below one that it has accepted or written. *)
NoReplay == \A h \in Hosts : \A r \in Accepted(Store, seen[h]) : ~Below(r, seen[h])

(* The store after an undisturbed poll of the running host, which writes only if it has to. *)
Recorded(s, memory) ==
  LET view == CHOOSE view \in Views(s, memory) : TRUE
  IN IF \E r \in view.found : r.rank = lver THEN s
     ELSE [s EXCEPT !.files = @ \cup {Named(RunRecord(view, lver), Zero)},
                    !.damaged = IF Has("remove damaged files") THEN {} ELSE @]

(* From every state, three undisturbed steps make all hosts accept the record of a running guest: its
   host polls, all hosts poll, and its host polls again. *)
Heals == Attacks > 0 /\ held =>
  \E once \in {Recorded(Store, seen[lver])} :
  \E marked \in {[once EXCEPT !.marks = @ \cup UNION {MarkOf(once, seen[o]) : o \in Hosts}]} :
  \E twice \in {Recorded(marked, seen[lver])} :
    \A o \in Hosts : {r.rank : r \in Accepted(twice, seen[o])} = {lver}

(* This does NOT hold against the share's writer (Writes = 3, Attacks = 1). If he hides epochs from a
   host that then starts the guest, its run gets a lower epoch than an earlier run, whose record he
   can put back. *)
NoReplayOfARun == \A h \in Hosts : \A r \in Accepted(Store, seen[h]) : r.rank >= seen[h].rank
=============================================================================
