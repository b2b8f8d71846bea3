--------------------------- MODULE StorageOutage ---------------------------
\* A host keeps its leases through an outage of the storage (docs/internals/outage-design.md). The model has
\* one OWNER of a lease, and one OBSERVER, which is a host id that wants the lease. The owner's
\* record states a short time and a long time, and either names the observer as a witness or not.
\* A witness may take the lease after the short time, unless it has promised not to. Anybody may
\* take it after the long time.
\*
\* The storage may stop answering at any moment, because no step is ever obliged to happen. Writes
\* land late, messages are lost, delayed and repeated, daemons restart, the observer's host id
\* changes hands, and the owner's clock is slow. All times count down, so there is no last step.
\* docs/internals/tla.md maps the actions to the code.
EXTENDS Integers

CONSTANTS
  Short,   \* F: a witness may count the owner's lease as run out after this time
  Long,    \* L: anybody may after this time
  Fire,    \* W: the watchdog resets the owner this long after its lease has run out
  Drift,   \* so many steps may be missed by the owner's clock
  Without  \* the name of one rule that is taken out, or "nothing"

Rule(name) == Without # name
Min(a, b) == IF a < b THEN a ELSE b
Max(a, b) == IF a > b THEN a ELSE b
Down(a) == Max(a - 1, 0)

ForGood == Long + 1  \* a credit that never runs out
Margin == IF Rule("margin") THEN Drift ELSE 0
Wait == (IF Rule("watchdog") THEN Fire ELSE 0) + Margin
NoWrite == [at |-> "none", names |-> FALSE, age |-> 0, awaited |-> FALSE]
NoQuestion == [open |-> FALSE, age |-> 0, overtaken |-> FALSE, answer |-> "none"]

VARIABLES
  \* The owner.
  reset,     \* steps until its watchdog resets it; its holders may run for so long
  long,      \* what is left of the long time of its last confirmed renewal
  counted,   \* whether a record that may be on the disk names the observer
  credit,    \* for how long the observer will not count the lease as run out
  promisedTo,\* whether that credit stems from a promise
  noted,     \* whether its own disk says that the observer may be named
  write,     \* its renewal that is under way
  question,  \* its question that is under way, with the answer
  lag,       \* how many steps its clock may still miss
  \* The owner's record on the storage.
  named,     \* whether it names the observer
  changed,   \* whether it has changed since the observer read it last
  wiped,     \* whether it is a late write of another machine, and so lacks the owner's terms
  \* The observer.
  silence,   \* for how long it has seen the record unchanged
  promised,  \* steps until its last promise, and the wait after it, are over
  doubt,     \* 3: it needs a first look; 2, 1: so many renewals; 0: it may act as a witness
  doubtNoted,\* whether its own disk says that it is in doubt
  outcome    \* "none", "taken", "fenced", or "fenced in spite of a promise"

owner == <<reset, long, counted, credit, promisedTo, noted, write, question, lag>>
record == <<named, changed, wiped>>
observer == <<silence, promised, doubt, doubtNoted, outcome>>

Init ==
  /\ reset = Short + Fire /\ long = Long /\ counted = FALSE /\ credit = 0 /\ promisedTo = FALSE
  /\ noted = FALSE /\ write = NoWrite /\ question = NoQuestion /\ lag = Drift
  /\ named = FALSE /\ changed = FALSE /\ wiped = FALSE
  /\ silence = 0 /\ promised = 0 /\ doubt = 0 /\ doubtNoted = FALSE /\ outcome = "none"

\* A lease that has run out stays lost: every step of the owner requires this.
Good == reset > Fire

\* --- the owner ---------------------------------------------------------------------------------

\* The lease is prolonged in steps of at most the short time. So naming a witness never has to take
\* back what the watchdog, the guard and the journal were told.
Prolong ==
  /\ Good
  /\ LET step == IF Rule("steps") THEN Short ELSE Long
         limit == IF Rule("limit") THEN long ELSE Long
         allowed == Min(step, Min(limit, IF counted THEN credit ELSE Long))
     IN reset' = Max(reset, allowed + Fire)
  /\ UNCHANGED <<long, counted, credit, promisedTo, noted, write, question, lag, record, observer>>

Note(value) ==
  /\ Good /\ (value \/ ~counted)
  /\ noted' = value
  /\ UNCHANGED <<reset, long, counted, credit, promisedTo, write, question, lag, record, observer>>

\* Each renewal may name the observer or not, so the model covers every way to choose witnesses. The
\* code leaves the observer out for an announced outage, and if only other hosts have answered once.
BeginRenewal(names) ==
  /\ Good /\ write = NoWrite /\ ~wiped
  /\ Rule("note first") /\ names => noted
  /\ write' = [at |-> "sent", names |-> names, age |-> 0, awaited |-> TRUE]
  /\ counted' = \/ counted /\ (names \/ Rule("drop when confirmed"))
                \/ names /\ Rule("count from the begin")
  /\ credit' = IF ~counted THEN (IF names THEN Short ELSE 0)
               ELSE IF Rule("renewal ends farewell") THEN Min(credit, Short) ELSE credit
  /\ promisedTo' = FALSE
  /\ question' = [question EXCEPT !.overtaken = question.open /\ Rule("renewal voids answer")]
  /\ UNCHANGED <<reset, long, noted, lag, record, observer>>

Land ==
  /\ write.at = "sent"
  /\ named' = write.names /\ changed' = TRUE /\ wiped' = FALSE
  /\ write' = IF write.awaited THEN [write EXCEPT !.at = "landed"] ELSE NoWrite
  /\ UNCHANGED <<reset, long, counted, credit, promisedTo, noted, question, lag, observer>>

Confirm ==
  /\ Good /\ write.at = "landed"
  /\ long' = Max(long, Long - write.age)
  /\ counted' = write.names
  /\ credit' = IF write.names THEN Max(credit, Short - write.age) ELSE 0
  /\ write' = NoWrite
  /\ UNCHANGED <<reset, promisedTo, noted, question, lag, record, observer>>

Unawaited == IF write.at = "sent" THEN [write EXCEPT !.awaited = FALSE, !.age = 0] ELSE NoWrite

\* The write misses its deadline, and may still land; or it is known never to land.
GiveUp ==
  /\ write # NoWrite
  /\ write' \in {Unawaited, NoWrite}
  /\ UNCHANGED <<reset, long, counted, credit, promisedTo, noted, question, lag, record, observer>>

\* The next daemon knows what is on the host's own disk, and until when the lease is good.
RestartOwner ==
  /\ Good
  /\ counted' = noted /\ credit' = (IF noted THEN Min(reset - Fire, Short) ELSE 0)
  /\ promisedTo' = FALSE
  /\ write' = Unawaited /\ question' = NoQuestion
  /\ UNCHANGED <<reset, long, noted, lag, record, observer>>

\* The claim of a machine that lost the race for the owner's host id lands late.
Wipe ==
  /\ wiped' = TRUE /\ named' = FALSE /\ changed' = TRUE
  /\ UNCHANGED <<owner, observer>>

\* --- the network -------------------------------------------------------------------------------

\* An answer fits only its own question. Without that rule an old answer can be played again.
\* The owner also asks an observer that is no witness, to learn whether it answers. That observer may
\* promise or say farewell, and may be named while its answer is under way.
Ask ==
  /\ Good
  /\ question' = [NoQuestion EXCEPT !.open = TRUE,
                                    !.answer = IF Rule("nonce") THEN "none" ELSE question.answer]
  /\ UNCHANGED <<reset, long, counted, credit, promisedTo, noted, write, lag, record, observer>>

\* The observer may promise or stay silent as it likes: its reasons are no matter of safety.
Promise ==
  /\ question.open
  /\ question' = [question EXCEPT !.answer = "short"]
  /\ promised' = IF Rule("keep promise") THEN Short + Wait ELSE promised
  /\ UNCHANGED <<reset, long, counted, credit, promisedTo, noted, write, lag, record,
                 silence, doubt, doubtNoted, outcome>>

\* An observer that leaves during an outage gives up the short time.
Farewell ==
  /\ question.open
  /\ question' = [question EXCEPT !.answer = "for good"]
  /\ doubt' = 3 /\ doubtNoted' = (doubtNoted \/ Rule("note farewell"))
  /\ UNCHANGED <<reset, long, counted, credit, promisedTo, noted, write, lag, record,
                 silence, promised, outcome>>

Hear ==
  /\ Good /\ counted /\ question.answer # "none" /\ ~question.overtaken
  /\ credit' = IF question.answer = "for good" THEN ForGood
               ELSE Max(credit, Short - (IF Rule("measure from question") THEN question.age ELSE 0))
  /\ promisedTo' = (promisedTo \/ credit' > credit)
  /\ UNCHANGED <<reset, long, counted, noted, write, question, lag, record, observer>>

\* --- the observer ------------------------------------------------------------------------------

\* One renewal may have been under way when the farewell was asked for. The second one began later.
Look ==
  /\ changed' = FALSE
  /\ silence' = IF changed THEN 0 ELSE silence
  /\ doubt' = IF wiped /\ Rule("claim is no renewal") THEN doubt
              ELSE IF doubt = 3 THEN (IF Rule("two renewals") THEN 2 ELSE 1)
              ELSE IF changed THEN Down(doubt) ELSE doubt
  /\ doubtNoted' = (doubtNoted /\ doubt' > 0)
  /\ UNCHANGED <<owner, named, wiped, promised, outcome>>

\* Its daemon is restarted, or its machine is rebooted. It assumes that it has just promised.
RestartObserver ==
  /\ promised' = IF Rule("assume promise") THEN Short + Wait ELSE 0
  /\ doubt' = IF doubtNoted THEN 3 ELSE 0
  /\ UNCHANGED <<owner, record, silence, doubtNoted, outcome>>

\* Another machine takes the host id, and knows nothing of what was promised under it.
Stranger ==
  /\ promised' = Short + Wait
  /\ doubtNoted' = Rule("stranger doubts") /\ doubt' = IF doubtNoted' THEN 3 ELSE 0
  /\ UNCHANGED <<owner, record, silence, outcome>>

IsWitness == (named \/ ~Rule("only witnesses")) /\ doubt = 0
UsesShort == IsWitness \/ (wiped /\ ~Rule("claim counts long"))
WaitedEnough == promised = 0 /\ silence >= (IF UsesShort THEN Short ELSE Long) + Wait

\* The owner of an exclusive lease is judged by a read that begins after the wait.
TakeExclusive ==
  /\ WaitedEnough /\ ~changed
  /\ outcome' = "taken"
  /\ UNCHANGED <<owner, record, silence, promised, doubt, doubtNoted>>

\* The holder of a shared lease is judged by what was seen last, and the disk must confirm that.
TakeShared ==
  /\ WaitedEnough /\ (Rule("confirm sharer") => ~changed)
  /\ outcome' = "taken"
  /\ UNCHANGED <<owner, record, silence, promised, doubt, doubtNoted>>

\* Fencing is always safe, since the power is off before the leases are free. But it must spare an
\* owner that rides out an outage by a promise or by an announcement.
Fence ==
  /\ ~changed
  /\ Rule("fence respects promise") => promised <= Wait - Margin /\ doubt = 0
  /\ Rule("fence respects announcement") => named
  /\ outcome' = IF Good /\ (~counted \/ (promisedTo /\ credit > 0))
                THEN "fenced in spite of a promise" ELSE "fenced"
  /\ UNCHANGED <<owner, record, silence, promised, doubt, doubtNoted>>

\* --- time --------------------------------------------------------------------------------------

ObserverTicks ==
  /\ silence' = Min(silence + 1, Long + Wait) /\ promised' = Down(promised)
  /\ UNCHANGED <<record, doubt, doubtNoted, outcome, counted, noted>>

Tick ==
  /\ ObserverTicks
  /\ reset' = Down(reset) /\ long' = Down(long)
  /\ credit' = IF credit = ForGood THEN credit ELSE Down(credit)
  /\ promisedTo' = (promisedTo /\ credit' > 0)
  /\ write' = IF write.awaited THEN [write EXCEPT !.age = Min(@ + 1, Long)] ELSE write
  /\ question' = IF question.open THEN [question EXCEPT !.age = Min(@ + 1, Short)] ELSE question
  /\ UNCHANGED lag

SlowTick ==
  /\ ObserverTicks
  /\ lag > 0 /\ lag' = lag - 1
  /\ UNCHANGED <<reset, long, credit, promisedTo, write, question>>

Next ==
  /\ outcome = "none" /\ reset > 0
  /\ \/ Tick \/ SlowTick
     \/ Prolong \/ Wipe \/ Land \/ Confirm \/ GiveUp \/ RestartOwner
     \/ \E value \in BOOLEAN : Note(value) \/ BeginRenewal(value)
     \/ Ask \/ Promise \/ Farewell \/ Hear
     \/ Look \/ RestartObserver \/ Stranger \/ TakeExclusive \/ TakeShared \/ Fence

Spec == Init /\ [][Next]_<<owner, record, observer>>

\* Steps happen only while the owner's holders may run, so a lease that is taken has two holders.
OneHolder == outcome # "taken"
Spared == outcome # "fenced in spite of a promise"
=============================================================================
