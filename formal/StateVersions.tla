---------------------------- MODULE StateVersions ----------------------------
(***************************************************************************)
(* One key of a service, used by builds with different Definition.Version: *)
(* versions.go, rebuild.go and trim.go in internal/service.                *)
(* ProjectedWriter.tla explains the notation.                              *)
(*                                                                         *)
(* The head of the log holds the state in the version of the last writer,  *)
(* and the last state of the version before. A build with another version  *)
(* rebuilds its own from the entries, or migrates if they were trimmed.    *)
(* Meanwhile other processes commit, trim, delete the key, and restart as  *)
(* another build in an upgrade or a rollback.                              *)
(*                                                                         *)
(* A state is represented by its version and by the entries that went into *)
(* it, so one that misses an entry or has one twice is visibly wrong.      *)
(***************************************************************************)
EXTENDS Naturals, Sequences, TLC

CONSTANTS
    Processes,
    Versions,   \* positive numbers; a process starts as any of these builds
    HasMigrate, \* whether the builds set Definition.Migrate
    MaxLen,     \* entries in a log
    Trims,      \* calls of Trim in the whole run
    Deletes,    \* calls of Delete
    Restarts    \* restarts, each as any build

(***************************************************************************)
(* The variant: the rules that are switched off, {} as implemented.        *)
(***************************************************************************)
CONSTANT Without

Rules == {
    "compare-version",  \* a stored state is used only by its own version
    "previous-version", \* and so is the previous state
    "keep-previous",    \* a commit keeps the last state of the other version
    "stop-at-gap",      \* a rebuild fails if its next entry was trimmed
    "migrate-upwards",  \* Migrate gets only the states of lower versions
    "commit-fence",     \* a commit lands only on the log that was read
    "trim-stores",      \* Trim first stores the state in its own version
    "trim-clamps",      \* Trim deletes no entry that came after its read
    "delete-previous",  \* Delete drops the previous state
    "keep-start",       \* a commit keeps the offset at which rebuilds start
    "move-start"}       \* and advances it when a deleted key is used again

ASSUME Without \subseteq Rules

Has(rule) == rule \notin Without

VARIABLES
    log,      \* what the store holds: [first, len, start, deleted, head, previous]
    proc,     \* what each process is doing
    since,    \* for the checks: the offset after the last tombstone
    empty,    \* the offsets of the entries that have no events
    trimmer,  \* the version of the build that last removed entries, or 0
    trims,    \* calls of Trim still to come
    deletes,  \* calls of Delete still to come
    restarts  \* restarts still to come

vars == <<log, proc, since, empty, trimmer, trims, deletes, restarts>>

(***************************************************************************)
(* States. Offsets begin at 0, and an entry is named by its offset.        *)
(***************************************************************************)
Min(a, b) == IF a < b THEN a ELSE b

\* The state of a version that is made of the entries in [from, to).
Right(version, from, to) ==
    [version |-> version,
     entries |-> SelectSeq([i \in 1..(to - from) |-> from + i - 1], LAMBDA offset : offset \notin empty)]

Zero(version) == [version |-> version, entries |-> <<>>]

Evolve(state, offset) == IF offset \in empty THEN state ELSE [state EXCEPT !.entries = Append(@, offset)]

\* Migrate cannot know a later version. 0 stands for what it makes of one.
Migrate(state, version) ==
    [state EXCEPT !.version = IF @ < version THEN version ELSE 0]

\* A stored state with its label: envelope.Snapshot.
Snapshot(version, offset, state) == [version |-> version, offset |-> offset, state |-> state]

None == Snapshot(0, 0, Zero(0))

Empty == [first |-> 0, len |-> 0, start |-> 0, deleted |-> FALSE, head |-> None, previous |-> None]

\* Where a rebuild begins.
Base(l, version) ==
    IF l.previous.version = version \/ (~Has("previous-version") /\ l.previous.version # 0)
    THEN l.previous ELSE Snapshot(version, l.start, Zero(version))

\* How a build gets its state from the log l: load and convert.
Way(l, version) ==
    IF l.len = 0 \/ l.deleted THEN "zero"
    ELSE IF l.head.version = version \/ ~Has("compare-version") THEN "decode"
    ELSE IF Base(l, version).offset >= l.first THEN "rebuild"
    ELSE IF HasMigrate /\ (l.head.version < version \/ ~Has("migrate-upwards")) THEN "migrate"
    ELSE IF HasMigrate /\ l.previous # None /\ l.previous.version < version /\ l.previous.offset >= l.first
         THEN "migrate-previous"
    ELSE "ErrVersion"

(***************************************************************************)
(* A process holds the log as it read it, and a state that has reached the *)
(* offset next. before is the argument of a Trim in progress, or 0. since  *)
(* is that variable at the time of the read, for the checks.               *)
(***************************************************************************)
Idle(version) ==
    [at |-> "idle", version |-> version, read |-> Empty, since |-> 0,
     state |-> Zero(0), next |-> 0, before |-> 0]

Init ==
    /\ log = Empty
    /\ \E versions \in [Processes -> Versions] : proc = [p \in Processes |-> Idle(versions[p])]
    /\ since = 0
    /\ empty = {}
    /\ trimmer = 0
    /\ trims = Trims
    /\ deletes = Deletes
    /\ restarts = Restarts

Become(p, next) == proc' = [proc EXCEPT ![p] = next]

\* The read of a command, of a query, or of the entry that Trim appends.
Load(p) ==
    LET me == proc[p]
        base == Base(log, me.version)
        way == Way(log, me.version)
        Holding(state, next) ==
            [me EXCEPT !.at = IF next < log.len THEN "rebuilding" ELSE "loaded",
                       !.read = log, !.since = since, !.state = state, !.next = next]
    IN  /\ me.at \in {"idle", "securing"}
        /\ Become(p, CASE way = "zero"       -> Holding(Zero(me.version), log.len)
                       [] way = "decode"     -> Holding(log.head.state, log.len)
                       [] way = "migrate"    -> Holding(Migrate(log.head.state, me.version), log.len)
                       [] way = "migrate-previous" ->
                              Holding(Migrate(log.previous.state, me.version), log.previous.offset)
                       [] way = "rebuild"    -> Holding(base.state, base.offset)
                       [] way = "ErrVersion" -> Idle(me.version))
        /\ UNCHANGED <<log, since, empty, trimmer, trims, deletes, restarts>>

\* One page of a rebuild, with one entry. Entries begins at the first that is
\* retained, so the build has to notice a gap itself.
Replay(p) ==
    LET me == proc[p]
        offset == IF me.next < log.first THEN log.first ELSE me.next
        at == IF offset + 1 < me.read.len THEN "rebuilding" ELSE "loaded"
    IN  /\ me.at = "rebuilding"
        /\ IF offset >= me.read.len \/ (offset # me.next /\ Has("stop-at-gap"))
           THEN Become(p, Idle(me.version))
           ELSE Become(p, [me EXCEPT !.at = at, !.state = Evolve(@, offset), !.next = offset + 1])
        /\ UNCHANGED <<log, since, empty, trimmer, trims, deletes, restarts>>

\* The previous state that a commit of version stores, after reading l.
Previous(l, version) ==
    IF l.len > 0 /\ l.head.version # version /\ ~l.deleted /\ Has("keep-previous") THEN l.head
    ELSE IF l.previous.offset >= l.first THEN l.previous
    ELSE None

\* A deleted key starts again after the entries that it has rejected.
Start(l) ==
    IF ~Has("keep-start") THEN 0 ELSE IF l.deleted /\ Has("move-start") THEN l.len ELSE l.start

Trimming(me) == [Idle(me.version) EXCEPT !.at = "trimming", !.before = me.before]

\* The length of the log serves as its fence. A write that lands late is the
\* same as a process that waits here.
Commit(p) ==
    LET me == proc[p]
    IN  /\ me.at = "loaded"
        /\ log.len < MaxLen
        /\ log.len = me.read.len \/ ~Has("commit-fence")
        /\ log' = [log EXCEPT !.len = @ + 1, !.start = Start(me.read), !.deleted = FALSE,
                              !.head = Snapshot(me.version, log.len + 1, Evolve(me.state, log.len)),
                              !.previous = Previous(me.read, me.version)]
        /\ Become(p, IF me.before > 0 THEN Trimming(me) ELSE Idle(me.version))
        /\ UNCHANGED <<since, empty, trimmer, trims, deletes, restarts>>

\* A query returns its state, or a call fails.
Return(p) ==
    /\ proc[p].at = "loaded"
    /\ Become(p, Idle(proc[p].version))
    /\ UNCHANGED <<log, since, empty, trimmer, trims, deletes, restarts>>

\* Service.Trim reads the log, and has the state stored if it is not its own.
BeginTrim(p) ==
    \E asked \in 1..MaxLen :
        LET me == proc[p]
            before == IF Has("trim-clamps") THEN Min(asked, log.len - 1) ELSE asked
            secure == log.head.version = me.version \/ log.deleted \/ ~Has("trim-stores")
        IN  /\ me.at = "idle" /\ trims > 0 /\ log.len > 0 /\ before > log.first
            /\ trims' = trims - 1
            /\ Become(p, [me EXCEPT !.at = IF secure THEN "trimming" ELSE "securing", !.before = before])
            /\ UNCHANGED <<log, since, empty, trimmer, deletes, restarts>>

\* One page of TrimLog. It has no fence, and keeps the last entry.
TrimPage(p) ==
    /\ proc[p].at = "trimming"
    /\ log.first < Min(proc[p].before, log.len - 1)
    /\ log' = [log EXCEPT !.first = @ + 1]
    /\ trimmer' = proc[p].version
    /\ UNCHANGED <<proc, since, empty, trims, deletes, restarts>>

\* An entry without events, which stores head.
AppendEmpty(l) ==
    /\ log.len < MaxLen
    /\ log' = [l EXCEPT !.len = @ + 1, !.head.offset = @ + 1]
    /\ empty' = empty \cup {log.len}

\* Trim stops at any point. If it is complete, it may remove a previous state
\* with values that later entries have overwritten.
EndTrim(p) ==
    /\ proc[p].at = "trimming"
    /\ Become(p, Idle(proc[p].version))
    /\ \/ UNCHANGED <<log, empty, trimmer>>
       \/ /\ log.first >= proc[p].before
          /\ log.previous # None /\ log.previous.offset <= proc[p].before
          /\ AppendEmpty([log EXCEPT !.previous = None])
          /\ trimmer' = proc[p].version
    /\ UNCHANGED <<since, trims, deletes, restarts>>

\* Service.Delete needs no state. It commits a tombstone, after which the key
\* has the zero state, and trims what is before that.
Delete(p) ==
    /\ proc[p].at = "idle" /\ deletes > 0 /\ log.len > 0
    /\ deletes' = deletes - 1
    /\ since' = log.len + 1
    /\ AppendEmpty([log EXCEPT !.start = log.len + 1, !.deleted = TRUE,
                               !.head.state = Zero(log.head.version),
                               !.previous = IF Has("delete-previous") THEN None ELSE @])
    /\ Become(p, Trimming([proc[p] EXCEPT !.before = log.len]))
    /\ UNCHANGED <<trimmer, trims, restarts>>

\* A deleted key rejects a message.
Reject ==
    /\ log.deleted /\ AppendEmpty(log)
    /\ UNCHANGED <<proc, since, trimmer, trims, deletes, restarts>>

\* A crash, an upgrade or a rollback.
Restart(p) ==
    /\ restarts > 0
    /\ restarts' = restarts - 1
    /\ \E version \in Versions : Become(p, Idle(version))
    /\ UNCHANGED <<log, since, empty, trimmer, trims, deletes>>

Next ==
    \/ \E p \in Processes : Load(p) \/ Replay(p) \/ Commit(p) \/ Return(p) \/ Restart(p)
    \/ \E p \in Processes : BeginTrim(p) \/ TrimPage(p) \/ EndTrim(p) \/ Delete(p)
    \/ Reject

Spec == Init /\ [][Next]_vars

Symmetry == Permutations(Processes)

(***************************************************************************)
(* What must hold.                                                         *)
(***************************************************************************)
\* A build gets the state of all entries since the last deletion in its own
\* version, or an error.
SeesRightState ==
    \A p \in Processes :
        proc[p].at = "loaded" => proc[p].state = Right(proc[p].version, proc[p].since, proc[p].read.len)

StoresRightState ==
    /\ log.head.state = Right(log.head.version, since, log.len)
    /\ \/ log.previous = None
       \/ log.previous.state = Right(log.previous.version, since, log.previous.offset)

\* A build never makes a key unusable for itself by trimming it. This holds
\* for two versions: the head has no room for the state of a third.
TrimmerKeepsKey == trimmer # 0 => Way(log, trimmer) # "ErrVersion"

(***************************************************************************)
(* What must be reached: TLC has to find each of these violated.           *)
(***************************************************************************)
NoRollbackAfterTrim ==
    \A p \in Processes :
        ~(proc[p].at = "rebuilding" /\ proc[p].read.first > 0 /\ proc[p].version < proc[p].read.head.version)

NoMigration ==
    \A p \in Processes :
        ~(proc[p].at = "loaded" /\ Way(proc[p].read, proc[p].version) = "migrate")
=============================================================================
