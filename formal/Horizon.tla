------------------------------- MODULE Horizon -------------------------------
(***************************************************************************)
(* When retention may forget the ID of a delivered command, and remove its *)
(* key: internal/service/retention/horizon.go and relay/letter.go.         *)
(* ProjectedWriter.tla explains the notation.                              *)
(*                                                                         *)
(* There is one command. A message, a routed command or a reply goes from  *)
(* the sender to the destination. A timer goes to a slot first, which is   *)
(* deleted once it is delivered. A tick stands for the wait between two    *)
(* measurements of the horizon, in which every running delivery expires.   *)
(* A measurement is past the command unless it finds the command pending.  *)
(***************************************************************************)
EXTENDS Naturals, TLC

CONSTANTS
    Processes,
    Timer,      \* whether the command is a timer
    Without     \* the rules that are switched off, {} as implemented

Rules == {
    "scan-sender",    \* the horizon stops at the checkpoint of the sender
    "scan-slot",      \* and at a pending slot
    "wait",           \* there is a tick between two measurements
    "three",          \* and it takes three in a row, not two
    "expire",         \* a delivery that has expired applies nothing
    "expire-slot",    \* and adds no timer to a slot either
    "remove-expired", \* a key is removed only when its IDs may be forgotten
    "timely-create"   \* assumed: a write that creates a log is not a tick late
}

ASSUME Without \subseteq Rules

Has(rule) == rule \notin Without

VARIABLES
    logs,     \* of the sender, the slot and the destination
    fences,   \* the last that was given out; 0 is that of a missing log
    proc,     \* what each process is delivering
    horizon,  \* `past` counts the last measurements that are past the command
    applied   \* for the checks: how often the destination has applied the command

vars == <<logs, fences, proc, horizon, applied>>

\* `known` says that the log has the ID.
Missing == [fence |-> 0, known |-> FALSE, pending |-> FALSE]

Idle == [at |-> "idle", from |-> "sender", expired |-> FALSE, own |-> 0, fence |-> 0]

Init ==
    /\ fences = 1 /\ applied = 0
    /\ logs = [l \in {"sender", "slot", "destination"} |->
        IF l = "sender" THEN [Missing EXCEPT !.fence = 1, !.pending = TRUE] ELSE Missing]
    /\ proc = [p \in Processes |-> Idle]
    /\ horizon = [at |-> "waiting", past |-> 0]

(***************************************************************************)
(* Deliveries. A process may freeze between any two steps, or crash.       *)
(***************************************************************************)
To(me) == IF Timer /\ me.from = "sender" THEN "slot" ELSE "destination"

Become(p, next) == proc' = [proc EXCEPT ![p] = next]

ReadCheckpoint(p) ==
    \E from \in {"sender", "slot"} :
        /\ proc[p].at = "idle" /\ logs[from].pending
        /\ Become(p, [Idle EXCEPT !.at = "reading", !.from = from, !.own = logs[from].fence])
        /\ UNCHANGED <<logs, fences, horizon, applied>>

\* The delivery looks at its clock after it has found the ID absent.
Read(p) ==
    LET me == proc[p]
        expired == me.expired /\ Has(IF To(me) = "slot" THEN "expire-slot" ELSE "expire")
    IN  /\ me.at = "reading"
        /\ Become(p, IF logs[To(me)].known THEN [me EXCEPT !.at = "moving"]
                     ELSE IF expired THEN Idle
                     ELSE [me EXCEPT !.at = "writing", !.fence = logs[To(me)].fence])
        /\ UNCHANGED <<logs, fences, horizon, applied>>

Write(p) ==
    LET me == proc[p]
    IN  /\ me.at = "writing" /\ me.fence = logs[To(me)].fence
        /\ logs' = [logs EXCEPT ![To(me)] = [fence |-> fences + 1, known |-> TRUE, pending |-> To(me) = "slot"]]
        /\ fences' = fences + 1
        /\ applied' = IF To(me) = "slot" THEN applied ELSE applied + 1
        /\ Become(p, [me EXCEPT !.at = "moving", !.fence = 0])
        /\ UNCHANGED <<horizon>>

Move(p) ==
    LET me == proc[p]
    IN  /\ me.at = "moving" /\ me.own = logs[me.from].fence
        /\ logs' = [logs EXCEPT ![me.from].pending = FALSE]
        /\ Become(p, Idle)
        /\ UNCHANGED <<fences, horizon, applied>>

\* A crash, a conflict or any other failure.
Fail(p) == Become(p, Idle) /\ UNCHANGED <<logs, fences, horizon, applied>>

\* Every missing log has the same fence, so only its deadline stops a write that creates one.
Tick ==
    /\ Has("timely-create") => \A p \in Processes : proc[p].at = "writing" => proc[p].fence # 0
    /\ proc' = [p \in Processes |-> [proc[p] EXCEPT !.expired = proc[p].at = "reading"]]
    /\ horizon' = [horizon EXCEPT !.at = IF @ = "waiting" THEN "due" ELSE @]
    /\ UNCHANGED <<logs, fences, applied>>

(***************************************************************************)
(* Retention. It lists the senders and then the slots, in two calls.       *)
(***************************************************************************)
Finds(log, rule) == logs[log].pending /\ Has(rule)

Needed == IF Has("three") THEN 3 ELSE 2

ScanSender ==
    /\ horizon.at = "due" \/ (horizon.at = "waiting" /\ ~Has("wait"))
    /\ horizon' = IF Finds("sender", "scan-sender") THEN [at |-> "waiting", past |-> 0]
                  ELSE [horizon EXCEPT !.at = "scanning"]
    /\ UNCHANGED <<logs, fences, proc, applied>>

ScanSlot ==
    /\ horizon.at = "scanning" /\ horizon.past < Needed
    /\ horizon' = [at |-> "waiting", past |-> IF Finds("slot", "scan-slot") THEN 0 ELSE horizon.past + 1]
    /\ UNCHANGED <<logs, fences, proc, applied>>

Maintain(name, log) ==
    /\ logs' = [logs EXCEPT ![name] = log]
    /\ UNCHANGED <<fences, proc, horizon, applied>>

Expired == horizon.past = Needed

Forget == Expired /\ Maintain("destination", [logs["destination"] EXCEPT !.known = FALSE])

Remove == (Expired \/ ~Has("remove-expired")) /\ Maintain("destination", Missing)

DeleteSlot == ~logs["slot"].pending /\ Maintain("slot", Missing)

Next ==
    \/ \E p \in Processes : ReadCheckpoint(p) \/ Read(p) \/ Write(p) \/ Move(p) \/ Fail(p)
    \/ Tick \/ ScanSender \/ ScanSlot \/ Forget \/ Remove \/ DeleteSlot

Spec == Init /\ [][Next]_vars

Symmetry == Permutations(Processes)

\* A slot may be created again and again.
Bounded == fences <= 5

AppliedOnce == applied <= 1

\* Must be violated: a key is removed while a frozen process still holds its command.
NoRemovalUnderDelivery ==
    ~(applied = 1 /\ logs["destination"] = Missing /\ \E p \in Processes : proc[p].at = "reading")
=============================================================================
