--------------------------- MODULE SplitStorage ---------------------------
(* An owner renews its delta lease, and an observer reads it. The storage may split, so that the
   owner's writes no longer reach the observer's replica. The owner confirms its renewals over a
   network that loses, delays and repeats messages (docs/internals/split-storage.md).

   The model has no clock: the observer may find the owner dead at any moment. So the invariants do
   not depend on the detection being faster than a timeout. *)
EXTENDS Naturals

CONSTANTS Renewals,  \* the owner renews at most this often
          Without    \* the name of a rule that is left out, or "nothing"

Has(rule) == Without # rule
None == Renewals + 1
Fenced == Renewals + 2   \* the record after "leasehold fenced"

VARIABLES
  sent,      \* the last renewal that the owner has begun to write
  landed,    \* the last renewal that is on the owner's replica
  done,      \* the last renewal that the storage has reported to the owner as written
  off,       \* whether the owner has lost its power
  record,    \* the owner's record on the observer's replica
  split,     \* whether the replication is broken
  everSplit,
  messages,  \* the newest renewal that was confirmed; it and all older ones may arrive at any time
  unchecked, \* the confirmed renewals that the observer has not looked for yet
  reading,   \* the read in flight: the renewals that were confirmed before it, and what it found
  stale,     \* the record that lacks a confirmed renewal, in the observer's memory
  saved,     \* the same, on the observer's own disk
  heard,     \* for the invariants: the newest renewal that was confirmed to the present daemon
  reported,  \* for the invariants: the record for which a daemon has raised the alarm
  took,      \* for the invariants: a takeover or fence_command that must not have happened
  granted    \* for the invariants: a grant that must not have happened

owner == <<sent, landed, done, off>>
storage == <<record, split, everSplit>>
observer == <<unchecked, reading, stale, saved, heard, reported>>
verdicts == <<took, granted>>
vars == <<owner, storage, messages, observer, verdicts>>

Idle == [active |-> FALSE, due |-> {}, found |-> None]

Init ==
  /\ sent = 0 /\ landed = 0 /\ done = 0 /\ off = FALSE
  /\ record = 0 /\ split = FALSE /\ everSplit = FALSE /\ messages = 0
  /\ unchecked = {} /\ reading = Idle /\ stale = None /\ saved = None
  /\ heard = 0 /\ reported = None /\ took = FALSE /\ granted = FALSE

(* ---- the owner ---- *)

Write == /\ ~off /\ sent = done /\ sent < Renewals /\ sent' = sent + 1
         /\ UNCHANGED <<landed, done, off, storage, messages, observer, verdicts>>

Land == /\ ~off /\ landed < sent /\ landed' = sent
        /\ record' = IF split THEN record ELSE sent
        /\ UNCHANGED <<sent, done, off, split, everSplit, messages, observer, verdicts>>

Complete == /\ ~off /\ done < landed /\ done' = landed
            /\ UNCHANGED <<sent, landed, off, storage, messages, observer, verdicts>>

Answer == /\ ~off /\ messages' = IF Has("confirm when written") THEN done ELSE sent
          /\ UNCHANGED <<owner, storage, observer, verdicts>>

PowerOff == /\ off' = TRUE
            /\ UNCHANGED <<sent, landed, done, storage, messages, observer, verdicts>>

(* ---- the storage and the administrator ---- *)

Split == /\ ~everSplit /\ split' = TRUE /\ everSplit' = TRUE
         /\ UNCHANGED <<owner, record, messages, observer, verdicts>>

Repair == /\ split /\ record # Fenced /\ split' = FALSE /\ record' = landed
          /\ UNCHANGED <<owner, everSplit, messages, observer, verdicts>>

ConfirmFenced == /\ off /\ record' = Fenced
                 /\ UNCHANGED <<owner, split, everSplit, messages, observer, verdicts>>

(* ---- the observer ---- *)

Hear == \E renewal \in 1..messages :
  /\ unchecked' = unchecked \cup {renewal}
  /\ heard' = IF renewal > heard THEN renewal ELSE heard
  /\ UNCHANGED <<owner, storage, messages, reading, stale, saved, reported, verdicts>>

BeginRead ==
  /\ ~reading.active /\ reading' = [active |-> TRUE, due |-> unchecked, found |-> None]
  /\ UNCHANGED <<owner, storage, messages, unchecked, stale, saved, heard, reported, verdicts>>

Read ==
  /\ reading.active /\ reading.found = None /\ reading' = [reading EXCEPT !.found = record]
  /\ UNCHANGED <<owner, storage, messages, unchecked, stale, saved, heard, reported, verdicts>>

Check ==
  /\ reading.found # None
  /\ LET due == IF Has("read afterwards") THEN reading.due ELSE unchecked
         stays == stale = reading.found /\ Has("outlast silence")
     IN /\ stale' = IF stays \/ \E renewal \in due : reading.found < renewal
                    THEN reading.found ELSE None
        /\ unchecked' = unchecked \ due
  /\ reading' = Idle
  /\ UNCHANGED <<owner, storage, messages, saved, heard, reported, verdicts>>

Save ==
  /\ saved' = stale /\ reported' = IF stale = None THEN reported ELSE stale
  /\ UNCHANGED <<owner, storage, messages, unchecked, reading, stale, heard, verdicts>>

Restart ==
  /\ stale' = IF Has("outlast a restart") THEN saved ELSE None
  /\ unchecked' = {} /\ reading' = Idle /\ heard' = 0
  /\ UNCHANGED <<owner, storage, messages, saved, reported, verdicts>>

(* The alarm was raised, and since then the owner has neither reappeared nor been fenced. *)
Alarmed == reported = record

(* The observer has just read the record unchanged, and takes a lease over or runs fence_command. *)
TakeOver ==
  /\ stale = None /\ (unchecked = {} \/ ~Has("check first"))
  /\ took' = (took \/ Alarmed \/ record < heard)
  /\ UNCHANGED <<owner, storage, messages, observer, granted>>

Grant ==
  /\ stale = None \/ ~Has("grant nothing")
  /\ granted' = (granted \/ Alarmed)
  /\ UNCHANGED <<owner, storage, messages, observer, took>>

Next == \/ Write \/ Land \/ Complete \/ Answer \/ PowerOff \/ Split \/ Repair \/ ConfirmFenced
        \/ Hear \/ BeginRead \/ Read \/ Check \/ Save \/ Restart \/ TakeOver \/ Grant

Spec == Init /\ [][Next]_vars

(* No delay or repetition of a message, and no slow read, looks like a split. *)
NoFalseAlarm == stale # None => everSplit

(* Nothing is taken from a host whose confirmed renewal is missing, even before the alarm. *)
NoTakeover == ~took

(* Nothing is granted after the alarm. *)
NoGrant == ~granted
=============================================================================
