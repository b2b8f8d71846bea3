------------------------------ MODULE IoFence ------------------------------
\* A design that was rejected (decision 0104). When its promises run out, the OWNER of a
\* lease drops its own traffic to the storage, and keeps its guests. It lifts this I/O fence when its
\* WITNESS vouches for it: the witness promises to wait, and has never counted the owner as dead.
\* An OUTSIDER is a host that is no witness. A STRANGER is a machine that takes the witness's host id.
\*
\* The guests always have a write pending, which lands whenever it can. No step is obliged to happen,
\* and each host's wait begins as early as it can. StorageOutage.tla has the choice of witnesses,
\* farewells, claims, replayed answers and the drift of clocks.
EXTENDS Integers

CONSTANTS
  Short,   \* a witness may count the owner's lease as run out after this time
  Long,    \* anybody may after this time
  Fire,    \* the watchdog resets the owner this long after the deadline that it was given
  Without  \* the name of one rule or assumption that is taken out, or "nothing"

Rule(name) == Without # name
Min(a, b) == IF a < b THEN a ELSE b
Max(a, b) == IF a > b THEN a ELSE b
Down(a) == Max(a - 1, 0)

NoWrite == [at |-> "none", age |-> 0]
NoQuestion == [left |-> 0, answer |-> "none"]

VARIABLES o, w, world

Init ==
  /\ o = [reset |-> Short + Fire,   \* steps until the watchdog resets the owner
          long |-> Long,            \* what is left of the long time
          fence |-> "none",         \* as the daemon knows it: "none", "begun", "confirmed" or "final"
          drops |-> FALSE,          \* whether the kernel has the rule
          queued |-> FALSE,         \* whether a packet waits below the rule
          paused |-> FALSE,         \* whether the guests' processors stand still
          sawStranger |-> FALSE,    \* whether it has read a newer generation of the witness's host id
          write |-> NoWrite,        \* its renewal that is under way
          question |-> NoQuestion]  \* its question, and what would be left of a promise
  /\ w = [promised |-> 0,           \* steps until the last promise, and the wait after it, are over
          dead |-> FALSE,           \* whether this daemon remembers that it counted the owner as dead
          unsure |-> 0]             \* how many renewals this daemon must see before it vouches
  /\ world = [silence |-> 0,        \* for how long the owner's record has been unchanged
              stranger |-> -1,      \* how many renewals end the stranger's doubt; -1 without a stranger
              taken |-> FALSE]      \* whether another host may use the disks

InTime == o.reset > Fire
Owner(next) == o' = next /\ UNCHANGED <<w, world>>

\* --- the owner ---------------------------------------------------------------------------------

\* A renewal reads the records of all hosts first.
BeginRenewal ==
  /\ InTime /\ ~o.drops /\ o.write = NoWrite
  /\ Owner([o EXCEPT !.write.at = "sent", !.sawStranger = (world.stranger >= 0),
                     !.question = NoQuestion])

\* The server may hold a renewal, so it can land in spite of the fence.
Land ==
  /\ o.write.at = "sent"
  /\ o' = [o EXCEPT !.write.at = "landed"]
  /\ w' = [w EXCEPT !.unsure = Down(@), !.dead = @ /\ Rule("dead for good")]
  /\ world' = [world EXCEPT !.silence = 0, !.stranger = IF @ > 0 THEN @ - 1 ELSE @]

Confirm ==
  /\ InTime /\ o.write.at = "landed"
  /\ Owner([o EXCEPT !.write = NoWrite, !.long = Max(@, Long - o.write.age),
                     !.reset = Max(@, Short - o.write.age + Fire)])

Ask == Owner([o EXCEPT !.question = [left |-> Short, answer |-> "none"]])

IsVouched == o.question.answer = "vouch" /\ (Rule("same generation") => ~o.sawStranger)
IsPromised == o.question.answer = "promise" \/ IsVouched

Prolong ==
  /\ InTime /\ o.fence \in {"none", "begun"} /\ IsPromised
  /\ Owner([o EXCEPT !.reset = Max(@, Min(o.question.left, o.long) + Fire)])

BeginFence == o.fence = "none" /\ Owner([o EXCEPT !.fence = "begun"])
SetRule == o.fence = "begun" /\ ~o.drops /\ Owner([o EXCEPT !.drops = TRUE, !.queued = TRUE])
Pause == o.fence = "begun" /\ Owner([o EXCEPT !.paused = TRUE])
Drain == Owner([o EXCEPT !.queued = FALSE])

Unfence == Owner([o EXCEPT !.fence = "none", !.drops = FALSE, !.queued = FALSE, !.paused = FALSE])

\* No deadline rests on the fence yet, so the owner may remove it as it likes.
CallOff == o.fence = "begun" /\ Unfence

ConfirmFence ==
  /\ InTime /\ o.fence = "begun"
  /\ Rule("confirm the rule") => o.drops
  /\ Rule("confirm the queues") => ~o.queued
  /\ Rule("confirm the pause") => o.paused
  /\ Owner([o EXCEPT !.fence = "confirmed"])

\* Behind the fence the watchdog gets new deadlines without any promise.
Feed ==
  /\ InTime /\ o.fence = "confirmed"
  /\ Owner([o EXCEPT !.reset = Max(@, (IF Rule("limit") THEN Min(Short, o.long) ELSE Short) + Fire)])

\* A deadline cannot be taken back, so an unexpired promise is not enough: it must reach that deadline.
\* This step is the decision. The rule may go at any later time, because Feed has ended.
Lift ==
  /\ InTime /\ o.fence = "confirmed"
  /\ IF Rule("a promise is not enough") THEN IsVouched ELSE IsPromised
  /\ Rule("cover the deadline") => o.question.left + Fire >= o.reset
  /\ Unfence

\* A witness refuses, or the daemon is restarted. The guests are killed, but the kernel keeps their writes.
GiveUp ==
  /\ o.fence # "none"
  /\ Owner([o EXCEPT !.fence = "final", !.drops = @ /\ Rule("keep until the reset")])

RestartOwner == o.fence = "none" /\ Owner([o EXCEPT !.question = NoQuestion])
ReloadFirewall == ~Rule("outlast a reload") /\ Owner([o EXCEPT !.drops = FALSE])

\* --- the witness -------------------------------------------------------------------------------

Answer(answer) ==
  /\ o.question.left > 0
  /\ o' = [o EXCEPT !.question.answer = answer]
  /\ w' = [w EXCEPT !.promised = Short + Fire]
  /\ UNCHANGED world

\* The answer of a daemon that is unsure. It needs a valid lease of the witness.
Promise == (Rule("a fenced witness only vouches") => world.stranger < 0) /\ Answer("promise")

\* A witness behind its own fence vouches, too. It cannot know whether it still has its host id.
Vouch == ~w.dead /\ w.unsure = 0 /\ Answer("vouch")

Take == world' = [world EXCEPT !.taken = TRUE] /\ UNCHANGED o

\* It takes a lease, or publishes the death, so that an outsider takes one.
CountDead ==
  /\ w.promised = 0 /\ world.silence >= Short + Fire
  /\ Take /\ w' = [w EXCEPT !.dead = Rule("remember the death")]

\* Its daemon is restarted, or its machine is rebooted. The first renewal that it sees may be a late one.
RestartWitness ==
  /\ w' = [promised |-> Short + Fire, dead |-> FALSE, unsure |-> IF Rule("two renewals") THEN 2 ELSE 1]
  /\ UNCHANGED <<o, world>>

\* --- the other hosts, and people ---------------------------------------------------------------

StrangerJoins ==
  /\ world.stranger < 0
  /\ world' = [world EXCEPT !.stranger = 2] /\ UNCHANGED <<o, w>>

StrangerTakes == world.stranger = 0 /\ world.silence >= Short + Fire /\ Take /\ UNCHANGED w
OutsiderTakes == world.silence >= Long + Fire /\ Take /\ UNCHANGED w

\* Somebody runs "leasehold fenced" although the owner has power, or replaces the lockspace. That is never
\* safe beside running guests, so here it happens only when an owner without an I/O fence would have been reset.
\* That a witness learns of it is an ASSUMPTION, which no rule enforces.
Override ==
  /\ w.promised = 0 /\ world.silence >= Short + Fire
  /\ Take /\ w' = [w EXCEPT !.dead = @ \/ Rule("a witness sees each override")]

Tick ==
  /\ o' = [o EXCEPT !.reset = Down(@), !.long = Down(@),
                    !.write.age = IF o.write = NoWrite THEN 0 ELSE Min(@ + 1, Long),
                    !.question = IF @.left > 1 THEN [@ EXCEPT !.left = @ - 1] ELSE NoQuestion]
  /\ w' = [w EXCEPT !.promised = Down(@)]
  /\ world' = [world EXCEPT !.silence = Min(@ + 1, Long + Fire)]

Next ==
  /\ o.reset > 0
  /\ \/ Tick \/ BeginRenewal \/ Land \/ Confirm \/ Ask \/ Prolong
     \/ BeginFence \/ SetRule \/ Pause \/ Drain \/ CallOff \/ ConfirmFence \/ Feed \/ Lift
     \/ GiveUp \/ RestartOwner \/ ReloadFirewall
     \/ Promise \/ Vouch \/ CountDead \/ RestartWitness
     \/ StrangerJoins \/ StrangerTakes \/ OutsiderTakes \/ Override

Spec == Init /\ [][Next]_<<o, w, world>>

NoLateWrite == world.taken /\ o.reset > 0 => o.drops /\ ~o.queued
RunsOnce == world.taken /\ o.reset > 0 => o.paused
=============================================================================
