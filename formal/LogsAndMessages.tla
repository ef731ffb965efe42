--------------------------- MODULE LogsAndMessages ---------------------------
(***************************************************************************)
(* Two accounts of a service that pay each other: step.go, messages.go,    *)
(* internal/service/relay and the contract of durable.LogEngine.                   *)
(* ProjectedWriter.tla explains the notation.                              *)
(*                                                                         *)
(* A payment is an entry in the log of the payer, with a message that      *)
(* credits the payee. The payee may reject it, and that entry sends a      *)
(* refund back: the compensation. Each key has a checkpoint, behind which  *)
(* its messages are known to be applied. Any process may deliver any key   *)
(* at any time, so the claims of internal/service/relay, which only avoid          *)
(* duplicate work, are left out.                                           *)
(*                                                                         *)
(* Entries are numbered from 1 here, so entry n has the offset n - 1, and  *)
(* a checkpoint of n is past entry n. Trimmed entries stay in the variable *)
(* for the checks, but no process reads them.                              *)
(***************************************************************************)
EXTENDS Naturals, Sequences, FiniteSets, TLC

CONSTANTS
    Processes,
    PaysOfA,    \* the number of payments that clients ask of "a", which can pay them
    PaysOfB,    \* likewise of "b", which has no log at first
    Deposits,   \* the keys into which a client deposits 1
    Features,   \* which of "cache", "register", "trim", "forget" and "delete" occur
    \* Over the whole run:
    Resubmits,  \* how often a client submits an ID again, answered or not
    Faults      \* writes that return an error, and crashes

(***************************************************************************)
(* The variant: the rules that are switched off, {} as implemented.        *)
(***************************************************************************)
CONSTANT Without

Rules == {
    "commit-fence",    \* a commit lands only on the log that was read
    "commit-ids",      \* and only if the log lacks its ID
    "cache-silent",    \* a cached head leads to no answer without a commit
    "cache-commands",  \* and serves only commands, not messages
    "predecessor",     \* a message waits for the one before it
    "move-fence",      \* a move lands only on the checkpoint that was read
    "move-length",     \* it sets the flag from the length at that moment
    "move-applied",    \* it stops at the first message that failed
    "skip-caught-up",  \* a commit advances only a checkpoint that was caught up
    "skip-silent",     \* and only over an entry that sends nothing
    "register-first",  \* a new checkpoint begins at the first entry
    "register-resume", \* a sweeper finishes an interrupted registration
    "trim-checkpoint", \* Trim stops at the checkpoint
    "trim-registered", \* and removes nothing while the key has none
    "forget-passed",   \* a message's ID is kept until its checkpoint has passed it
    "late-check",      \* a delivery that has expired applies no message
    "delete-pending",  \* Delete refuses while the key's messages are pending
    "delete-refunds",  \* and while a refund is on its way to the key
    "delete-gap",      \* it notices payments that were trimmed since its read
    "delete-keeps-ids" \* it keeps the IDs
}

ASSUME Without \subseteq Rules

Has(rule) == rule \notin Without

VARIABLES
    store,      \* the log of each key, with its head and its checkpoint
    network,    \* writes that returned an error, and may still land
    proc,       \* what each process is doing; lost in a crash
    asked,      \* the commands that were submitted
    resubmits,  \* resubmissions still to come
    faults,     \* faults still to come
    erased,     \* for the checks: the money that deleted keys held
    misled      \* for the checks: a client got an answer that is not in the log

vars == <<store, network, proc, asked, resubmits, faults, erased, misled>>

(***************************************************************************)
(* Requests. An ID is <<kind, number>>. That of a message or a deletion    *)
(* has the number of the entry that it comes from.                         *)
(***************************************************************************)
Keys == {"a", "b"}

Other(k) == IF k = "a" THEN "b" ELSE "a"

NoID == <<"none", 0>>

\* after is the message before this one.
Request(key, id, after) == [key |-> key, id |-> id, after |-> after]

Commands ==
    {Request("a", <<"pay", n>>, NoID) : n \in 1..PaysOfA} \cup
    {Request("b", <<"pay", n>>, NoID) : n \in 1..PaysOfB} \cup
    {Request(k, <<"deposit", 1>>, NoID) : k \in Deposits}

Kind(x) == x.id[1]

Sends(entry) == (Kind(entry) = "pay" /\ entry.ok) \/ (Kind(entry) = "credit" /\ ~entry.ok)

Length(k) == Len(store[k].entries)

\* The entries of k in from..to that send a message, and the ID of one.
Sending(k, from, to) == {n \in from..to : Sends(store[k].entries[n])}

MessageID(k, n) == <<IF Kind(store[k].entries[n]) = "pay" THEN "credit" ELSE "refund", n>>

Least(set) == CHOOSE n \in set : \A m \in set : n <= m

Greatest(set) == CHOOSE n \in set : \A m \in set : n >= m

\* The entries of k with an ID: all that ever were, and those that the store knows.
Ever(k, id) == {n \in 1..Length(k) : store[k].entries[n].id = id}

Known(k, id) == {n \in Ever(k, id) : n \notin store[k].forgotten}

(***************************************************************************)
(* The store. The length of a log serves as its fence, and the position of *)
(* a checkpoint as the fence of that: every write changes them.            *)
(***************************************************************************)
Mark(at, behind) == [exists |-> TRUE, at |-> at, behind |-> behind]

NoMark == [exists |-> FALSE, at |-> 0, behind |-> FALSE]

Log(entries, balance, mark) ==
    [entries |-> entries, trimmed |-> 0, forgotten |-> {},
     balance |-> balance, deleted |-> FALSE, mark |-> mark]

Commit(k, entry, balance, deleted) ==
    [op |-> "commit", key |-> k, fence |-> Length(k),
     entry |-> entry, balance |-> balance, deleted |-> deleted]

Move(k, from, to, length) ==
    [op |-> "move", key |-> k, fence |-> from, to |-> to, length |-> length]

FenceHolds(w) ==
    IF w.op = "commit" THEN w.fence = Length(w.key) \/ ~Has("commit-fence")
    ELSE w.fence = store[w.key].mark.at \/ ~Has("move-fence")

Accepts(w) ==
    /\ FenceHolds(w)
    /\ w.op = "commit" => Known(w.key, w.entry.id) = {} \/ ~Has("commit-ids")

\* A new log gets a checkpoint. An old one may have none yet. A commit either
\* advances the checkpoint or flags it, in its own transaction.
MarkAfter(log, entry) ==
    LET length == Len(log.entries)
    IN  IF ~log.mark.exists /\ length > 0 THEN NoMark
        ELSE IF /\ log.mark.at = length \/ ~Has("skip-caught-up")
                /\ ~Sends(entry) \/ ~Has("skip-silent")
             THEN Mark(length + 1, FALSE)
             ELSE Mark(log.mark.at, TRUE)

Land(w) ==
    LET log == store[w.key]
        length == Length(w.key)
        deletes == w.op = "commit" /\ Kind(w.entry) = "delete"
    IN  /\ store' = [store EXCEPT ![w.key] =
            IF w.op = "move"
            THEN [log EXCEPT !.mark = Mark(w.to, w.to < IF Has("move-length") THEN length ELSE w.length)]
            ELSE [log EXCEPT !.entries = Append(@, w.entry), !.balance = w.balance,
                             !.deleted = w.deleted, !.mark = MarkAfter(log, w.entry),
                             !.forgotten = IF deletes /\ ~Has("delete-keeps-ids") THEN 1..length ELSE @]]
        /\ erased' = IF deletes THEN erased + log.balance ELSE erased

\* The commits that step may make of a request on the current head. Whether a
\* payee accepts is a free choice, which covers every decide.
Decisions(r) ==
    LET log == store[r.key]
        Accept(balance) == Commit(r.key, [id |-> r.id, ok |-> TRUE], balance, FALSE)
        Reject == Commit(r.key, [id |-> r.id, ok |-> FALSE], log.balance, log.deleted)
    IN  CASE Kind(r) = "pay"     -> IF log.balance > 0 THEN {Accept(log.balance - 1)} ELSE {Reject}
          [] Kind(r) = "deposit" -> {Accept(log.balance + 1)}
          [] Kind(r) = "credit"  -> IF log.deleted THEN {Reject} ELSE {Accept(log.balance + 1), Reject}
          [] Kind(r) = "refund"  -> IF log.deleted THEN {Reject} ELSE {Accept(log.balance + 1)}

(***************************************************************************)
(* Processes. One runs a client's command, a delivery or a deletion. A     *)
(* delivery has read the checkpoint `from` and the length `length` of      *)
(* `sender`. It is at the entry `n`, and may move the checkpoint to `to`.  *)
(***************************************************************************)
NoRequest == Request("a", NoID, NoID)

NoWrite == [op |-> "none"]

NoDelivery == [sender |-> "none", from |-> 0, length |-> 0, n |-> 0, to |-> 0, expired |-> FALSE]

Idle == [at |-> "idle", request |-> NoRequest, write |-> NoWrite, delivery |-> NoDelivery]

Init ==
    /\ store = [k \in Keys |->
        IF k = "b" THEN Log(<<>>, 0, NoMark)
        ELSE Log(<<[id |-> <<"opening", 0>>, ok |-> TRUE]>>, PaysOfA,
                 IF "register" \in Features THEN NoMark ELSE Mark(1, FALSE))]
    /\ network = {}
    /\ proc = [p \in Processes |-> Idle]
    /\ asked = {}
    /\ resubmits = Resubmits
    /\ faults = Faults
    /\ erased = 0
    /\ misled = FALSE

Become(p, next) == proc' = [proc EXCEPT ![p] = next]

\* A delivery goes on to its next message, also after a failure, because the
\* messages of a page are submitted together. Then it moves the checkpoint.
Continue(d) ==
    LET rest == Sending(d.sender, d.n + 1, d.length)
    IN  IF rest # {}
        THEN [Idle EXCEPT
                !.at = "reading", !.delivery = [d EXCEPT !.n = Least(rest)],
                !.request = Request(Other(d.sender), MessageID(d.sender, Least(rest)),
                                    IF d.n > d.from THEN MessageID(d.sender, d.n) ELSE NoID)]
        ELSE IF d.to > d.from
        THEN [Idle EXCEPT !.at = "writing", !.write = Move(d.sender, d.from, d.to, d.length)]
        ELSE Idle

Succeeded(me) == IF me.delivery = NoDelivery THEN Idle ELSE Continue(me.delivery)

Failed(me) ==
    IF me.delivery = NoDelivery THEN Idle
    ELSE IF ~Has("move-applied") THEN Continue(me.delivery)
    ELSE Continue([me.delivery EXCEPT !.to = Least({@, me.delivery.n - 1})])

\* A client submits a command to any process. Payments are all alike, so they
\* are first submitted in the order of their numbers.
Submit(p) ==
    \E r \in Commands :
        /\ proc[p].at = "idle"
        /\ r \notin asked \/ resubmits > 0
        /\ r.id[2] > 1 => Request(r.key, <<"pay", r.id[2] - 1>>, NoID) \in asked
        /\ asked' = asked \cup {r}
        /\ resubmits' = IF r \in asked THEN resubmits - 1 ELSE resubmits
        /\ Become(p, [Idle EXCEPT !.at = "reading", !.request = r])
        /\ UNCHANGED <<store, network, faults, erased, misled>>

\* A sweeper finds a flagged key, and reads its checkpoint and entries.
Deliver(p, k) ==
    LET from == store[k].mark.at
    IN  /\ proc[p].at = "idle" /\ store[k].mark.behind
        /\ Become(p, Continue([sender |-> k, from |-> from, length |-> Length(k),
                               n |-> from, to |-> Length(k), expired |-> FALSE]))
        /\ UNCHANGED <<store, network, asked, resubmits, faults, erased, misled>>

\* ReadFor returns the head and the entries with the IDs of the request and of
\* its predecessor. A duplicate is answered with its entry.
Read(p) ==
    LET me == proc[p]
        r == me.request
    IN  /\ me.at = "reading"
        /\ IF Known(r.key, r.id) # {} THEN Become(p, Succeeded(me))
           ELSE IF r.after # NoID /\ Known(r.key, r.after) = {} /\ Has("predecessor") THEN Become(p, Failed(me))
           ELSE IF me.delivery.expired /\ Has("late-check") THEN Become(p, Failed(me))
           ELSE \E w \in Decisions(r) : Become(p, [me EXCEPT !.at = "writing", !.write = w])
        /\ UNCHANGED <<store, network, asked, resubmits, faults, erased, misled>>

\* A delivery expires some minutes after it has read the checkpoint.
Expire(p) ==
    /\ "forget" \in Features /\ proc[p].delivery # NoDelivery
    /\ Become(p, [proc[p] EXCEPT !.delivery.expired = TRUE])
    /\ UNCHANGED <<store, network, asked, resubmits, faults, erased, misled>>

\* A cached head has no IDs, so a duplicate is decided again. Only the current
\* head matters: the fence rejects what was decided on an older one. For a
\* message that is not enough, because forgetting an ID changes no fence.
UseCache(p) ==
    LET me == proc[p]
        r == me.request
    IN  /\ "cache" \in Features /\ me.at = "reading" /\ r.after = NoID /\ Length(r.key) > 0
        /\ me.delivery = NoDelivery \/ (~Has("cache-commands") /\ ~me.delivery.expired)
        /\ \E w \in Decisions(r) :
            IF ~w.entry.ok /\ me.delivery = NoDelivery /\ ~Has("cache-silent")
            THEN /\ Become(p, Idle)
                 /\ misled' = (misled \/ \E n \in Known(r.key, r.id) : store[r.key].entries[n].ok)
            ELSE Become(p, [me EXCEPT !.at = "writing", !.write = w]) /\ UNCHANGED misled
        /\ UNCHANGED <<store, network, asked, resubmits, faults, erased>>

\* A write and its reply. After a rejected commit the request is read again.
Write(p) ==
    LET me == proc[p]
    IN  /\ me.at = "writing"
        /\ IF Accepts(me.write)
           THEN Land(me.write) /\ Become(p, Succeeded(me))
           ELSE /\ Become(p, IF me.request = NoRequest THEN Idle
                             ELSE [me EXCEPT !.at = "reading", !.write = NoWrite])
                /\ UNCHANGED <<store, erased>>
        /\ UNCHANGED <<network, asked, resubmits, faults, misled>>

\* A write returns an error, or its process crashes. The write lands at once,
\* later or never. A crash elsewhere equals one here whose write never lands.
Fault(p) ==
    /\ proc[p].at = "writing" /\ faults > 0
    /\ faults' = faults - 1
    /\ network' = network \cup {proc[p].write}
    /\ \E next \in {Failed(proc[p]), Idle} : Become(p, next)
    /\ UNCHANGED <<store, asked, resubmits, erased, misled>>

LandLate ==
    \E w \in network :
        /\ Accepts(w) /\ Land(w)
        /\ network' = network \ {w}
        /\ UNCHANGED <<proc, asked, resubmits, faults, misled>>

(***************************************************************************)
(* Maintenance.                                                            *)
(***************************************************************************)
Maintain(k, log) ==
    /\ store' = [store EXCEPT ![k] = log]
    /\ UNCHANGED <<network, proc, asked, resubmits, faults, erased, misled>>

\* The registration of the view was interrupted before it reached k.
Register(k) ==
    /\ Length(k) > 0 /\ ~store[k].mark.exists /\ Has("register-resume")
    /\ Maintain(k, [store[k] EXCEPT !.mark =
        IF Has("register-first") THEN Mark(store[k].trimmed, TRUE) ELSE Mark(Length(k), FALSE)])

\* One page of TrimLog, which keeps the last entry and the IDs.
Trim(k) ==
    LET log == store[k]
    IN  /\ "trim" \in Features /\ log.trimmed + 1 < Length(k)
        /\ IF log.mark.exists THEN log.trimmed < log.mark.at \/ ~Has("trim-checkpoint")
           ELSE ~Has("trim-registered")
        /\ Maintain(k, [log EXCEPT !.trimmed = @ + 1])

\* Retention forgets the ID of a trimmed entry. For that of a message, it waits until
\* the deliveries from an earlier checkpoint have expired: see Horizon.tla.
Forget(k) ==
    \E n \in (1..store[k].trimmed) \ store[k].forgotten :
        LET id == store[k].entries[n].id
        IN  /\ "forget" \in Features
            /\ id[1] \in {"credit", "refund"} =>
                /\ store[Other(k)].mark.at >= id[2] \/ ~Has("forget-passed")
                /\ \A d \in {proc[p].delivery : p \in Processes} : d.sender = Other(k) /\ d.from < id[2] => d.expired
            /\ Maintain(k, [store[k] EXCEPT !.forgotten = @ \cup {n}])

\* Service.Delete reads the key, then looks for refunds that are on their way
\* to it, and then commits an entry with the fence of its read.
BeginDelete(p, k) ==
    LET r == Request(k, <<"delete", 0>>, NoID)
        w == Commit(k, [id |-> <<"delete", Length(k)>>, ok |-> TRUE], 0, TRUE)
    IN  /\ "delete" \in Features /\ proc[p].at = "idle" /\ Length(k) > 0
        /\ \A other \in asked : Kind(other) # "delete"
        /\ ~store[k].mark.behind \/ ~Has("delete-pending")
        /\ asked' = asked \cup {r}
        /\ Become(p, [Idle EXCEPT !.at = IF store[k].trimmed > 0 THEN "scanning" ELSE "listing", !.write = w])
        /\ UNCHANGED <<store, network, resubmits, faults, erased, misled>>

\* It need not look if the entries of the key show that it has sent nothing.
ListPayees(p) ==
    LET k == proc[p].write.key
        mayHaveSent == \/ Sending(k, store[k].trimmed + 1, proc[p].write.fence) # {}
                       \/ store[k].trimmed > 0 /\ Has("delete-gap")
    IN  /\ proc[p].at = "listing"
        /\ Become(p, [proc[p] EXCEPT !.at = IF mayHaveSent THEN "scanning" ELSE "writing"])
        /\ UNCHANGED <<store, network, asked, resubmits, faults, erased, misled>>

ScanRefunds(p) ==
    LET k == Other(proc[p].write.key)
        refunds == {n \in Sending(k, store[k].mark.at + 1, Length(k)) :
                       MessageID(k, n)[1] = "refund" /\ Known(Other(k), MessageID(k, n)) = {}}
    IN  /\ proc[p].at = "scanning"
        /\ Become(p, IF refunds # {} /\ Has("delete-refunds") THEN Idle ELSE [proc[p] EXCEPT !.at = "writing"])
        /\ UNCHANGED <<store, network, asked, resubmits, faults, erased, misled>>

Work(p) == Read(p) \/ Write(p) \/ ListPayees(p) \/ ScanRefunds(p)

Next ==
    \/ \E p \in Processes : Submit(p) \/ Work(p) \/ UseCache(p) \/ Expire(p) \/ Fault(p)
    \/ \E p \in Processes, k \in Keys : Deliver(p, k) \/ BeginDelete(p, k)
    \/ \E k \in Keys : Register(k) \/ Trim(k) \/ Forget(k)
    \/ LandLate

Spec == Init /\ [][Next]_vars

\* Processes keep working and sweeping. Nothing forces a late write to land.
FairSpec ==
    /\ Spec
    /\ \A p \in Processes : WF_vars(Work(p)) /\ WF_vars(\E k \in Keys : Deliver(p, k))
    /\ WF_vars(\E k \in Keys : Register(k))

Symmetry == Permutations(Processes)

\* A fence never holds again, so states that differ only in writes with an old
\* one count once.
View == <<store, {w \in network : FenceHolds(w)}, proc, asked, resubmits, faults, erased, misled>>

(***************************************************************************)
(* What must hold.                                                         *)
(***************************************************************************)
Messages(k) == Sending(k, 1, Length(k))

Applied(k, n) == Ever(Other(k), MessageID(k, n))

Undelivered(k) == {n \in Messages(k) : Applied(k, n) = {}}

\* An ID that the store knows has one entry, and every client gets that.
OneAnswer ==
    /\ ~misled
    /\ \A r \in Commands : Cardinality(Known(r.key, r.id)) <= 1

\* No message or compensation is applied twice, even after its ID is forgotten.
AppliedOnce == \A k \in Keys : \A n \in Messages(k) : Cardinality(Applied(k, n)) <= 1

InOrder ==
    \A k \in Keys : \A m, n \in Messages(k) :
        (m < n /\ Applied(k, n) # {}) => Applied(k, m) # {} /\ Least(Applied(k, m)) < Least(Applied(k, n))

\* Every deposit is in a balance, in transit, or was deleted with its key.
Conserved ==
    LET Sum(Of(_)) == Of("a") + Of("b")
        Balance(k) == store[k].balance
        InTransit(k) == Cardinality(Undelivered(k))
        Deposited(k) == Cardinality({n \in 1..Length(k) : Kind(store[k].entries[n]) = "deposit"})
    IN  Sum(Balance) + Sum(InTransit) + erased = PaysOfA + Sum(Deposited)

\* No message before the checkpoint is undelivered, and one that is not at the
\* end of the log is flagged, so that sweepers find it.
CheckpointHonest ==
    \A k \in Keys : store[k].mark.exists =>
        /\ \A n \in Undelivered(k) : n > store[k].mark.at
        /\ store[k].mark.behind = (store[k].mark.at < Length(k))

TrimmedBehindCheckpoint == \A k \in Keys : store[k].trimmed <= store[k].mark.at

Delivered == <>[](\A k \in Keys : Undelivered(k) = {} /\ ~store[k].mark.behind)

(***************************************************************************)
(* What must be reached: TLC has to find each of these violated.           *)
(***************************************************************************)
Holds(k, kind, ok) == {n \in 1..Length(k) : Kind(store[k].entries[n]) = kind /\ store[k].entries[n].ok = ok}

\* A refund is applied by a write that returned an error.
NoLateRefund ==
    \A w \in network : ~(w.op = "commit" /\ Kind(w.entry) = "refund" /\ Accepts(w))

\* A deleted key returns a payment, and is then created again.
NoRecreation ==
    ~(\E d \in Holds("b", "delete", TRUE), c \in Holds("b", "credit", FALSE), n \in Holds("b", "deposit", TRUE) :
        d < c /\ c < n)
=============================================================================
