/* Known bugs of consensus systems. A build can switch one on (cmake -DCOORDD_MUTANT=N) to show that a test
 * catches it. In every other build MUTANT(n) is the constant 0. Numbers are never reused. 1-39 and 200-209
 * are in lib/raft, 40-59 in storage, and the others in the node and the state machine. Every bug needs a unit
 * test in tests/unit/mutants.txt or a seed in tests/sim/README.md, and tests/unit/mutants.sh fails if it has
 * neither. The storage bugs are the exception: tests/crash/mutants.sh checks them.
 *
 *  1 commits entries of older terms by counting
 *  2 a follower acknowledges entries before they are saved
 *  3 a read round's number is used again
 *  4 the configuration changes before an entry of the own term is committed
 *  5 the configuration changes while another change is not committed
 *  6 a follower commits what the leader has committed, matched or not
 *  7 an older append that matches cuts off what came after it
 *  8 votes without comparing the logs
 *  9 votes twice in a term
 * 10 no stickiness: votes and pre-votes although a leader was heard lately
 * 11 learners and observers count towards a quorum
 * 12 a configuration stays in force when its entry is truncated
 * 13 a restart ignores a configuration that is not known to be committed
 * 14 confirms rounds by answers of an older term
 * 15 counts what a peer had in an older term
 * 16 what a peer is known to have moves back
 * 17 a snapshot leaves a log that differs at its index
 * 18 a vote for a leadership transfer ignores that the vote is given away
 * 19 a leader counts its own entries before they are saved
 * 20 a vote is granted before it is saved
 * 21 a candidate asks for votes before its own is saved
 * 22 a leader sends entries of a term that is not saved
 * 23 a new term is not saved
 * 24 a leader counts itself for the entry that removes it
 * 25 a follower keeps its own entry where the leader's differs
 * 26 a leader stays although no quorum answers
 * 27 any answer confirms the newest round
 * 28 a follower acknowledges up to its last entry, matched or not
 * 29 a learner stands for election
 * 30 a snapshot's configuration is not taken over
 * 31 a pre-vote raises the term of those asked
 * 32 an append that was lost is not sent again
 * 33 counts votes of an older term
 * 34 a restart forgets whom it voted for
 * 35 says of entries not saved yet that they need no snapshot
 * 36 a leader is ready before an entry of its own term is committed
 * 37 stands for election at the word of a leader of the past
 * 38 a leader that was removed leads on
 * 39 half of an even number is a quorum
 *
 * 40 term and vote are not written with the entries
 * 41 the log is trimmed beyond what the state has synced
 * 42 count and digest of a received snapshot are not checked
 * 43 the log names a new state before it is flushed
 * 44 a bad record is cut although good ones lie behind it
 * 45 entries are not flushed
 * 46 what is cut of a torn tail stays where it is
 * 47 a log that begins anew goes on with the segments before
 * 48 the old state is removed before the log names the new one
 * 49 the name of a new segment is not flushed
 * 50 segments are removed without a flush in between
 * 51 what the state calls synced is its last commit
 *
 * 60 renewals and reads are answered without a read round
 * 61 leases expire without a round that began after they were due
 * 62 a new leader gives leases less than their full time
 * 63 commands are proposed anew as soon as the leader changes
 * 64 a follower reads before it has applied what the leader said
 * 65 a leader takes what it was sent twice for something new
 * 67 what a lease has left is counted from the last sending of the question
 * 70 a leader accepts commands of a session that a newer one has replaced
 * 72 commands that were sent are said to have changed nothing
 * 73 a leader sends snapshots only once it leads
 * 74 a refusal is believed in a later term than the one it was given in
 * 75 who does not vote knows for ever the leader it last heard
 * 76 asked twice for a session, a leader opens two
 * 77 the newest that a member said of a snapshot's chunks is not believed while they go again and again
 * 78 a leader is given up when any node is gone
 *
 * 80 the end of a claim is taken from any token
 * 81 a lease ends and its tasks stay claimed
 * 82 the slot of a group is not given back
 * 83 a task that is to be tried again gives back the slot of its group
 * 84 the slot of a key is not given back
 * 85 a unique key stays taken when its task is over
 * 86 a timer that is moved is left where it was
 * 87 a paused queue hands out
 * 88 a task that is being done counts as done for those that need it
 * 89 a claim waits on when its client is gone
 * 90 the time for a claim counts from when the task was made
 * 91 what is over is kept from when the task was made
 * 92 losses are not counted
 * 93 the second of a group that waits goes first
 * 94 a failed task is ready at once
 * 95 a schedule counts from when it fired
 * 96 all tasks of a lost lease are to blame
 *
 * 100 a shard is given on before its owner has let go of it
 * 101 the acknowledgement of a shard is taken from any token
 * 102 who is suspect loses its shards
 * 103 who fails keeps its shards
 * 104 whose place is taken over keeps its shards
 * 105 a shard's token stays the one of its first owner
 * 106 the guard of a group does not end
 * 107 heartbeats in batches renew nothing
 * 108 heartbeats of an older membership renew the one that took its place
 * 109 the guard fails whom it should keep
 * 110 who leads a group leads on when its lease is over
 * 111 who is suspect does not lead its group any more
 * 112 a broadcast counts the acknowledgements of one member more than once
 * 113 a broadcast that is satisfied still has its timer
 *
 * 120 a wait on a named lease outlives the node that has its client
 * 121 what comes free goes to a place whose client is gone
 * 122 a grant after a wait counts as taken before its node has taken it
 * 123 a fence counts when a request queues, not when it is granted
 * 124 an upgrade forgets how often the lock was taken
 * 125 a request that is repeated counts twice
 * 126 an Idempotency-Key stays in flight after the node died that had its client
 * 127 a new leader's wall clock moves the time of entries at once
 * 128 the end of a grant whose client is gone is forgotten when it could not be proposed
 * 129 a lease keeps its place in the queue of a lock when the time of its wait is over
 *
 * 130 a schedule cancels tasks that it did not make
 * 131 a new task is answered by one that is being cancelled
 * 132 tasks claimed for a worker that is gone stay claimed as long as its lease lives
 *
 * 135 a shard that is given back keeps its token
 * 136 the next leader of a group is told before the last one is
 *
 * 140 an expiry that was confirmed begins anew after a slow turn
 * 141 streams that hold something outlive the session they hold it by
 * 142 a session is believed from the newest asking for it
 * 143 an old answer to a question that began anew tells how long leases hold
 * 144 a leader opens another session for a node whose present one lives
 * 145 a refusal that was lost is not told again
 * 146 the api is not told when streams that hold something must end by themselves
 * 147 the new session of a restarted node ends the grants of its hold streams before their deadline
 * 148 a keepalive promises more time than the node's session has left
 *
 * 150 a node stops although a quorum has the state that it has
 * 151 a new rule is followed before all members know it
 *
 * 160 a node whose data are an older copy of its own goes on with them
 *
 * 170 a restored cluster begins a fixed distance behind its backup, whenever that is done
 * 171 a restored cluster takes a revision of what came after the backup for one that it knows
 *
 * 180 a silent lease is renewed before that is written down
 * 181 what a leader told of leases is believed whatever came since
 * 182 silent leases are not written down: each leader gives them their full time again
 * 183 a leader that hands over goes on renewing leases
 * 184 a follower keeps its copy of the renewal times although it has missed an announcement
 * 185 a new leader ignores the renewal times that its voters have sent
 * 186 a new leader gives leases their full TTL although a quorum knows when they were renewed
 *
 * 190 schedules go on by the clock as it was before it was set
 *
 * 200 what is being flushed counts as durable
 * 201 a leader commits what it has not saved itself
 * 202 entries that were cut beside a flush are durable when it ends
 *
 * 220 a waiting request is granted without checking its rights again
 * 221 the old secret of a rotated token stays valid after its grace period
 * 222 a manager of policies can grant rights that it does not have
 * 223 all identities share their idempotency keys */
#ifndef COORDD_BASE_MUTANT_H
#define COORDD_BASE_MUTANT_H

#ifndef COORDD_MUTANT
#define COORDD_MUTANT 0
#endif
#define MUTANT(n) (COORDD_MUTANT == (n))

#endif
