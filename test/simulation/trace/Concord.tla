------------------------------- MODULE Concord -------------------------------
\* This module validates many traces in one run of TLC. Each ends with the event "End".
EXTENDS Traceetcdraft

ev == logline.event
me == ev.nid

Starts == {k \in 1..Len(TraceLog) : k = 1 \/ TraceLog[k-1].event.name = "End"}
\* This replaces LastBootstrapLog, which scans the whole file.
FirstLines == [i \in Server |-> TraceLog[SelectInSeq(TraceLog, LAMBDA x : x.event.nid = i)]]
BatchInit == Init /\ l \in Starts /\ pl = 0

Report(kind, name) == PrintT(<<kind, l, name>>)

IsLogged(m) ==
    \/ LoglineIsAppendEntriesRequest(m) \/ LoglineIsAppendEntriesResponse(m)
    \/ LoglineIsRequestVoteRequest(m) \/ LoglineIsRequestVoteResponse(m)

-------------------------------------------------------------------------------
\* The actions of this section are Concord's own: etcd's specification does not model them.

\* A message outside the specification, such as a pre-vote, carries a term that another member has reached.
LearnTerm ==
    /\ ev.state.term > currentTerm[me] /\ \E j \in Server : currentTerm[j] >= ev.state.term
    /\ BecomeFollowerOfTerm(me, ev.state.term)
    /\ UNCHANGED <<messageVars, candidateVars, leaderVars, logVars, configVars, durableState>>

\* A vote message names an entry that another member has committed.
LearnCommit ==
    /\ \E j \in Server : IsPrefix(SubSeq(log[me], 1, ev.state.commit), Committed(j))
    /\ CommitTo(me, ev.state.commit)
    /\ UNCHANGED <<messageVars, serverVars, candidateVars, leaderVars, log, configVars, durableState>>

\* A leader commits less than a quorum has acknowledged, because its own disk is slower.
CommitLess ==
    /\ state[me] = Leader /\ log[me][ev.state.commit].term = currentTerm[me]
    /\ {j \in GetConfig(me) : matchIndex[me][j] > ev.state.commit} \in Quorum(GetConfig(me))
    /\ CommitTo(me, ev.state.commit)
    /\ UNCHANGED <<messageVars, serverVars, candidateVars, leaderVars, log, configVars, durableState>>

\* A message leaves during a write. The term, the vote and the entries that it acknowledges must be durable.
SendEarly ==
    /\ \E m \in DOMAIN pendingMessages :
        /\ IsLogged(m) /\ m.mterm <= durableState[me].currentTerm
        /\ m.mtype = RequestVoteResponse /\ m.mvoteGranted => durableState[me].votedFor = m.mdest
        /\ m.mtype = AppendEntriesResponse => m.mmatchIndex <= durableState[me].log
        /\ messages' = WithMessage(m, messages) /\ pendingMessages' = WithoutMessage(m, pendingMessages)
    /\ UNCHANGED <<serverVars, candidateVars, leaderVars, logVars, configVars, durableState>>

\* A snapshot is installed after its sender's term. It holds committed entries, which any leader may be told of.
InstallLate ==
    /\ state[me] = Follower /\ ev.state.commit > commitIndex[me]
    /\ \E j \in {k \in Server : commitIndex[k] >= ev.state.commit} :
        LET snapshot == SubSeq(log[j], 1, ev.state.commit)
        IN log' = [log EXCEPT ![me] = IF IsPrefix(snapshot, @) THEN @ ELSE snapshot]
    /\ CommitTo(me, ev.state.commit)
    /\ IF "msg" \notin DOMAIN ev THEN UNCHANGED pendingMessages
       ELSE Send([mtype |-> AppendEntriesResponse, msubtype |-> "app", mterm |-> currentTerm[me], msuccess |-> TRUE,
                  mmatchIndex |-> ev.state.commit, msource |-> me, mdest |-> ev.msg.to])
    /\ UNCHANGED <<messages, serverVars, candidateVars, leaderVars, configVars, durableState>>

\* The commit index is stored apart from the entries, but it covers the configuration. The restart itself is etcd's.
RecoverCommit ==
    /\ ev.state.commit # durableState[me].commitIndex /\ ev.state.commit <= commitIndex[me]
    /\ LET c == durableState[me].config
       IN \E k \in 1..ev.state.commit : log[me][k].type = ConfigEntry
              /\ (c.jointConfig[1] = {} \/ log[me][k].value = [newconf |-> c.jointConfig[1], learners |-> c.learners])
    /\ durableState' = [durableState EXCEPT ![me].commitIndex = ev.state.commit]
    /\ UNCHANGED <<messageVars, serverVars, candidateVars, leaderVars, logVars, configVars>>

\* A former leader forgets its pending change. etcd's code does so too, but its specification does not.
ForgetChange ==
    /\ pendingConfChangeIndex' = [pendingConfChangeIndex EXCEPT ![me] = 0]
    /\ UNCHANGED <<messageVars, serverVars, candidateVars, matchIndex, logVars, configVars, durableState>>

Added ==
    \/ ev.name = "LearnTerm" /\ LearnTerm /\ StepToNextTrace /\ Report("added", "LearnTerm")
    \/ ev.name = "LearnCommit" /\ LearnCommit /\ StepToNextTrace /\ Report("added", "LearnCommit")
    \/ ev.name = "Commit" /\ CommitLess /\ StepToNextTrace /\ Report("added", "CommitLess")
    \/ ev.name = "SendEarly" /\ SendEarly /\ StepToNextTrace /\ Report("added", "SendEarly")
    \/ ev.name = "InstallLate" /\ InstallLate /\ StepToNextTrace /\ Report("added", "InstallLate")
    \/ ev.name = "InitState" /\ RecoverCommit /\ UNCHANGED <<l, pl>> /\ Report("added", "RecoverCommit")

-------------------------------------------------------------------------------
\* TraceNext, with the arguments taken from the event where a search for them is slow.
Published ==
    CASE ev.name \in ReceiveMessageTraceNames -> TraceNextReceiveActions
      [] ev.name = "Ready" -> ReadyIfLogged(me) /\ StepToNextTrace
      [] ev.name = "SendAppendEntriesRequest" /\ ev.msg.type = "MsgApp" ->
            /\ ev.msg.index >= matchIndex[me][ev.msg.to] /\ ev.msg.index + ev.msg.entries <= Len(log[me])
            /\ AppendEntriesIfLogged(me, ev.msg.to, <<ev.msg.index + 1, ev.msg.index + 1 + ev.msg.entries>>)
            /\ StepToNextTrace
      [] OTHER -> TraceNextNonReceiveActions

\* A message that never arrives must be legal too. Then it is dropped at once, because TLC is slow with many messages.
Lose(m) ==
    /\ pendingMessages' = WithoutMessage(m, pendingMessages) /\ StepToNextTrace
    /\ UNCHANGED <<messages, serverVars, candidateVars, leaderVars, logVars, configVars, durableState>>

Step ==
    CASE ev.name \in {"SendAppendEntriesResponse", "SendRequestVoteResponse"} /\ ev.msg.to # me ->
            \* etcd's trace specification skips these events. Here they must be the specification's responses.
            \E m \in DOMAIN pendingMessages :
                IsLogged(m) /\ IF "lost" \in DOMAIN ev THEN Lose(m) ELSE UNCHANGED vars /\ StepToNextTrace
      [] "lost" \in DOMAIN ev -> ENABLED Published /\ UNCHANGED vars /\ StepToNextTrace
      [] ev.name = "BecomeLeader" /\ pendingConfChangeIndex[me] > 0 ->
            ForgetChange /\ UNCHANGED <<l, pl>> /\ Report("added", "ForgetChange")
      [] OTHER -> Published \/ Added

\* The invariants of Traceetcdraft.cfg. A violation ends its own trace instead of the whole run.
Holds(name, invariant) == invariant \/ ~Report("violated", name)
Safe ==
    /\ <<log, commitIndex, state, currentTerm>>' # <<log, commitIndex, state, currentTerm>> =>
        /\ Holds("LogInv", LogInv') /\ Holds("MoreThanOneLeaderInv", MoreThanOneLeaderInv')
        /\ Holds("MoreUpToDateCorrectInv", MoreUpToDateCorrectInv')
        /\ Holds("LeaderCompletenessInv", LeaderCompletenessInv')
    /\ <<log, state, currentTerm>>' # <<log, state, currentTerm>> => Holds("ElectionSafetyInv", ElectionSafetyInv')
    /\ <<log, commitIndex, config>>' # <<log, commitIndex, config>> => Holds("QuorumLogInv", QuorumLogInv')
    /\ log' # log => Holds("LogMatchingInv", LogMatchingInv')
    /\ Holds("CommittedIsDurableInv", CommittedIsDurableInv')

BatchNext ==
    /\ ev.name # "End" /\ Step
    \* A receipt shows the state before it. All other events show the state after them, which etcd checks for some.
    /\ (l' > l /\ ev.name \notin ReceiveMessageTraceNames => ValidatePostStates(me)) = TRUE
    /\ Safe = TRUE
    /\ l' > l => Report("consumed", "")
===============================================================================
