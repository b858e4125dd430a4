/* Steps 1 to 8 and a part of step 10 of lib/coord/lease/README.md for one lease, over an abstract Raft with three voters.
 *
 * The property: once an expiry has taken effect, no client believes that the lease has time left. A client believes
 * the responses to grants, renewals and reads.
 *
 * Every time is a count of remaining ticks, rounded down, so a run may last for any number of ticks. The protocol only
 * copies times and takes their maximum or minimum. A TTL of one tick therefore already distinguishes the times that
 * cover a given promise from those that do not.
 *
 * Any action may be delayed or never happen, which stands for lost messages, partitions and pauses. A message that
 * carries a time arrives immediately or never, because a delay only makes that time later.
 *
 * The bounds are TTL (at most 2), TERMS (at most 3), and ENTRIES (at most 3) besides the no-ops and one expiry. A run
 * has one logged command of the client, each term has one candidate, and a leader has one request at a time. The
 * leader of the last term only lets the lease run out. CHECKPOINTS enables step 7, COPIES step 8, and READS the reads.
 * With DORMANT, a checkpoint also removes the lease from the copies (step 10). A `time` of 0 stands for no time.
 *
 * The model leaves out whatever only adds time or only withholds an expiry: r, d, step 5, the read round of step 4,
 * the time without a leader, and the five heartbeats. It has no clock drift, snapshots or restored clusters. A
 * follower's request counts as one that the leader received directly. */
#include "options.pml"

hidden byte TTL, TERMS, ENTRIES, CHECKPOINTS, COPIES, READS, DORMANT;

#define own_entry_first RULE(1)
#define full_ttl RULE(2)
#define expiring_not_renewed RULE(3)
#define round_after_arrival RULE(4)
#define expiry_generation RULE(5)
#define heard_is_logged RULE(6)
#define logged_from_proposal RULE(7)
#define checkpoint_generation RULE(8)
#define checkpoint_inherited RULE(9)
#define renewal_announced RULE(10)
#define leader_records RULE(11)
#define applying_records RULE(12)
#define gap_discards RULE(13)
#define new_term_discards RULE(14)
#define copy_after_term RULE(15)
#define kept_for_one_term RULE(16)
#define quorum_of_copies RULE(17)
#define incomplete_not_counted RULE(18)
#define uncovered_not_shortened RULE(19)
#define late_copy_ignored RULE(20)
#define report_limit RULE(21)
#define report_limit_lowered RULE(22)
#define woken_covered_by_all RULE(23)
#define covered_dormancy_ignored RULE(24)
#define omitted_times_known RULE(25)

/* Four rules matter only if the last leader does more than let the lease run out. */
#define LAST_WORKS (!own_entry_first || !round_after_arrival || !late_copy_ignored || !copy_after_term)
#define IS_LAST(a) (n[a].term == TERMS && !LAST_WORKS)

#define FOLLOWER 0
#define CANDIDATE 1
#define ELECTED 2
#define SERVING 3

#define NONE 0
#define RENEWAL 1 /* requests */
#define READ 2
#define COMPLETE 1 /* copies */
#define PREVIOUS 2
#define WANTED 1 /* lease.heard */
#define PROPOSED 2

/* An entry is one byte. Its argument is the term of a no-op, or a generation. Index 0 has created the lease in term 1. */
#define NOOP 1
#define TOUCH 2
#define HEARD 3
#define SILENT 4
#define EXPIRE 5
#define ENTRY(kind, argument, left) ((kind) << 5 | (argument) << 2 | (left))
#define KIND(e) ((e) >> 5)
#define ARGUMENT(e) ((e) >> 2 & 7)
#define LEFT(e) ((e) & 3)
#define LOG 6
#define AT(a, index) n[a].log[(index) - 1]

typedef Node {
    byte log[LOG];
    unsigned term : 3, role : 2, last : 3, last_term : 3;
    unsigned generation : 3;                           /* in the applied state */
    unsigned stored : 3, applied : 3;                  /* leader: what a follower has acknowledged, and what is applied */
    unsigned over : 2, promised : 2, noted : 1, heard : 2, expiring : 1; /* struct timed_lease */
    unsigned request : 2, fresh : 2, confirmed : 1;    /* `fresh` is the TTL minus the request's age */
    unsigned copy : 2, copy_term : 3, time : 2, copy_generation : 3; /* struct contacts */
    unsigned voters : 3, covered : 3, behind : 3;      /* contacts.election; `behind` is 7 minus least_applied */
    unsigned missed : 1;                               /* Others have acknowledged a later round with a renewal. */
    unsigned dormant : 1, absent : 1                   /* in the applied state, and from the copy */
};
Node n[3];

unsigned belief : 2;  /* The longest time for which a client may still rely on the lease. */
unsigned touch : 2;   /* The same for the one logged command, if it succeeds. */
unsigned terms : 3 = 1, entries : 3;
bit electing; /* Nodes that have entered a new term ignore the old leader, so its steps can come first. */
bit gone, touched, expired, second_has_stood;
unsigned late_time : 2; /* What a leader would have to remember in order to use a late copy. */
bit late_renewed;
hidden byte i, row_generation, row_left, row_gone, row_touched, row_checkpoint, count;

/* --- the state machine --- */

inline fold(a, upto) {
    row_generation = 0; row_left = 0; row_gone = 0; row_touched = 0; row_checkpoint = 0;
    for (i : 1 .. upto) {
        if
        :: row_gone
        :: else ->
            if
            :: KIND(AT(a, i)) == TOUCH || KIND(AT(a, i)) == HEARD ->
                row_generation = i; row_left = 0; row_touched = row_touched || KIND(AT(a, i)) == TOUCH
            :: KIND(AT(a, i)) == SILENT && (ARGUMENT(AT(a, i)) == row_generation || !checkpoint_generation) ->
                row_left = LEFT(AT(a, i)); row_checkpoint = i
            :: KIND(AT(a, i)) == EXPIRE && (ARGUMENT(AT(a, i)) == row_generation || !expiry_generation) ->
                row_gone = 1
            :: else
            fi
        fi
    }
}

inline apply(a, upto) {
    fold(a, upto);
    gone = gone || row_gone;
    if :: row_touched -> belief = MAX(belief, touch); touch = 0 :: else fi;
    if
    :: row_generation > n[a].generation ->
        n[a].generation = row_generation; n[a].dormant = 0;
        if :: DORMANT && row_checkpoint && row_checkpoint < row_generation && !covered_dormancy_ignored -> remove(a) :: else fi;
        if :: n[a].copy && row_generation > n[a].copy_generation && applying_records -> record(a, TTL) :: else fi;
        if :: n[a].copy_generation <= row_generation -> n[a].copy_generation = 0 :: else fi;
        if
        :: n[a].role == SERVING ->
            n[a].over = TTL; allow_promise(a, TTL); n[a].noted = 0; n[a].heard = NONE; n[a].expiring = 0
        :: else
        fi
    :: else
    fi;
    if
    :: DORMANT && row_left && !n[a].dormant && row_generation == n[a].generation ->
        n[a].dormant = 1;
        if :: row_checkpoint > n[a].copy_generation || !covered_dormancy_ignored -> remove(a) :: else fi
    :: else
    fi
}

/* --- helpers --- */

inline record(a, ticks) { n[a].time = ticks; n[a].absent = 0 }
inline remove(a) { if :: n[a].copy -> n[a].time = 0; n[a].absent = 1 :: else fi }

inline allow_promise(a, ticks) {
    n[a].promised = (READS -> MAX(n[a].promised, ticks) : 0)
}

inline shorten(a, ticks) {
    n[a].over = MIN(n[a].over, ticks);
    if :: report_limit_lowered -> n[a].promised = MIN(n[a].promised, ticks) :: else fi
}

inline discard(a) {
    n[a].copy = NONE; n[a].copy_term = 0; n[a].time = 0; n[a].copy_generation = 0; n[a].voters = 0; n[a].covered = 0;
    n[a].behind = 0; n[a].absent = 0; n[a].missed = 0
}
inline confirm(a, b) { /* The third node has missed this round. */
    n[a].confirmed = 1;
    if :: n[a].request == RENEWAL -> n[b].missed = 0; n[3 - a - b].missed = n[3 - a - b].copy == COMPLETE :: else fi
}
inline end_request(a) { n[a].request = NONE; n[a].fresh = 0; n[a].confirmed = 0 }
inline append(a, entry) { n[a].last++; AT(a, n[a].last) = entry; n[a].last_term = n[a].term }
inline propose(a, entry) { append(a, entry); entries++ }

inline step_down(a) { /* step 6 */
    n[a].role = FOLLOWER; n[a].stored = 0; n[a].applied = 0; n[a].voters = 0; n[a].covered = 0; n[a].behind = 0;
    n[a].over = 0; n[a].promised = 0; n[a].noted = 0; n[a].heard = NONE; n[a].expiring = 0;
    if :: !n[a].copy -> n[a].time = 0 :: else fi;
    end_request(a)
}

inline finish() { /* All runs end in one state. */
    for (i : 0 .. 2) {
        discard(i); step_down(i); n[i].term = 0; n[i].last = 0; n[i].last_term = 0; n[i].generation = 0;
        n[i].dormant = 0;
        for (count : 0 .. LOG - 1) { n[i].log[count] = 0 }
    };
    touch = 0; entries = 0; touched = 0; expired = 0; second_has_stood = 0; electing = 0; gone = 1
}

inline receive_append(a, b) { /* advance_round */
    step_down(b);
    n[b].term = n[a].term;
    if
    :: n[b].copy_term == n[a].term
    :: n[b].copy_term != n[a].term && n[b].copy == COMPLETE ->
        n[b].copy = (new_term_discards -> PREVIOUS : COMPLETE); n[b].copy_term = n[a].term
    :: else -> discard(b)
    fi
}

#define OMITS(a, b) (n[a].copy == COMPLETE && n[b].copy == COMPLETE && n[a].copy_term == n[b].copy_term && \
                     (!n[a].missed || !omitted_times_known))

inline merge(a, b) { /* merge_voter_copy */
    if :: !n[a].voters && n[a].copy != COMPLETE -> discard(a) :: else fi;
    n[a].voters = n[a].voters | 1 << b;
    if :: !n[a].absent && !OMITS(a, b) -> n[a].time = MAX(n[a].time, n[b].time) :: else fi;
    n[a].behind = (DORMANT -> MAX(n[a].behind, 7 - n[b].generation) : 0);
    n[a].covered = MAX(n[a].covered, n[b].generation)
}

/* --- actions --- */

inline stand(a, restarted) {
    printf("n%d stands in term %d, after a restart: %d\n", a, terms + 1, restarted);
    if :: restarted -> discard(a) :: else fi;
    step_down(a); terms++; n[a].term = terms; n[a].role = CANDIDATE; electing = copy_after_term;
    second_has_stood = second_has_stood || a == 1;
    if
    :: electing && IS_LAST(a) -> /* Forgets what can no longer matter. */
        for (i : 0 .. 2) { if :: i != a -> step_down(i); n[i].copy_generation = 0 :: else fi };
        entries = 0; touched = 0; expired = 0; second_has_stood = 0
    :: else
    fi
}

#define COVERS(a, b) (n[b].copy_term < n[a].term -> \
    (n[b].copy == COMPLETE || n[b].copy == PREVIOUS && !kept_for_one_term) : n[b].copy == PREVIOUS)

inline vote(a, b, with_copy) {
    printf("n%d answers the vote request of n%d, with its times: %d\n", b, a, with_copy);
    if :: n[b].term < n[a].term -> step_down(b); n[b].term = n[a].term :: else fi;
    if
    :: with_copy && n[a].role != SERVING -> merge(a, b)
    :: with_copy && n[a].role == SERVING && !late_copy_ignored ->
        /* The best late use: the leader combines the copy with what it knew when its term began. */
        if
        :: n[a].voters && n[a].generation <= MAX(n[a].covered, n[b].generation) && !n[a].expiring && !late_renewed ->
            count = MAX(late_time, n[b].time); shorten(a, count)
        :: else
        fi
    :: else
    fi;
    if
    :: n[a].role == CANDIDATE && (n[a].last_term > n[b].last_term ||
                                  n[a].last_term == n[b].last_term && n[a].last >= n[b].last) ->
        n[a].role = ELECTED; append(a, ENTRY(NOOP, n[a].term, 0));
        electing = IS_LAST(a); n[a].stored = (IS_LAST(a) -> n[a].last : 0)
    :: else
    fi
}

inline start_leading(a) {
    n[a].applied = n[a].stored;
    if :: n[a].stored -> apply(a, n[a].stored) :: else -> fold(a, n[a].generation) fi;
    n[a].role = SERVING;
    n[a].over = (full_ttl -> TTL : TTL - 1); allow_promise(a, TTL);              /* step 1 */
    if :: row_left -> shorten(a, row_left - 1); n[a].noted = checkpoint_inherited :: else fi; /* step 7 */
    count = (n[a].voters & 1) + (n[a].voters >> 1 & 1) + (n[a].voters >> 2) +    /* step 8 */
            (n[a].copy == COMPLETE || !incomplete_not_counted);
    if
    :: count >= (quorum_of_copies -> 2 : 1) &&
       (n[a].copy == COMPLETE || n[a].generation <= n[a].covered || !uncovered_not_shortened) &&
       !(DORMANT && row_left) && !n[a].absent && (n[a].generation <= 7 - n[a].behind || !woken_covered_by_all) ->
        shorten(a, n[a].time)
    :: else
    fi;
    if
    :: late_copy_ignored -> discard(a)
    :: else ->
        late_time = n[a].time; late_renewed = 0; count = (count == 1 && n[a].copy == COMPLETE);
        discard(a); n[a].voters = count; n[a].covered = n[a].generation
    fi;
    if :: COPIES -> n[a].copy = COMPLETE; n[a].copy_term = n[a].term; n[a].time = n[a].over :: else fi;
    if :: n[a].dormant -> remove(a) :: else fi;
    printf("n%d serves term %d with %d ticks left\n", a, n[a].term, n[a].over);
    if
    :: IS_LAST(a) ->
        printf("n%d expires the lease when that time has passed\n", a);
        belief = (belief > n[a].over -> belief - n[a].over : 0);
        finish()
    :: else
    fi
}

inline replicate(a, b, applies) {
    printf("n%d stores the log of n%d, and applies what is committed: %d\n", b, a, applies);
    receive_append(a, b);
    for (i : 0 .. LOG - 1) { n[b].log[i] = n[a].log[i] };
    n[b].last = n[a].last; n[b].last_term = n[a].last_term; n[a].stored = n[a].last;
    if :: applies -> apply(b, n[a].applied) :: else fi;
    n[a].confirmed = n[a].confirmed || n[a].request == READ /* A command's response reports the time without a round. */
}

inline commit(a) {
    printf("n%d applies up to entry %d\n", a, n[a].stored);
    n[a].applied = n[a].stored;
    apply(a, n[a].stored);
    if :: row_left && !logged_from_proposal -> n[a].noted = 1 :: else fi
}

inline arrive(a, kind) {
    printf("n%d receives a request (1 renewal, 2 read): %d\n", a, kind);
    n[a].request = kind; n[a].fresh = TTL; n[a].confirmed = !round_after_arrival;
    if :: kind == RENEWAL && COPIES && leader_records -> record(a, TTL) :: else fi
}

inline acknowledge(a, b, announced) {
    printf("n%d acknowledges the round of n%d, and had its announcement: %d\n", b, a, announced);
    receive_append(a, b);
    if
    :: n[b].copy == COMPLETE && announced ->
        n[b].time = (n[a].request == RENEWAL && renewal_announced && !n[b].absent -> TTL : n[b].time)
    :: n[b].copy == COMPLETE && !announced && !gap_discards
    :: else -> discard(b)
    fi;
    confirm(a, b)
}

inline adopt(a, b, acknowledges) { /* adopt_leader_copy. The heartbeat of an announced round may follow it. */
    printf("n%d copies the times of n%d\n", b, a);
    receive_append(a, b); discard(b);
    n[b].copy = COMPLETE; n[b].copy_term = n[a].term; n[b].time = n[a].time; n[b].absent = n[a].absent;
    n[b].copy_generation = (n[a].generation > n[b].generation -> n[a].generation : 0);
    if :: acknowledges -> confirm(a, b) :: else fi
}

inline renew(a) { /* step 3, with renewals_await_entry */
    n[a].over = MAX(n[a].over, n[a].fresh);
    late_renewed = !late_copy_ignored;
    if
    :: n[a].noted && heard_is_logged ->
        printf("n%d holds the renewal back for lease.heard\n", a);
        n[a].heard = MAX(n[a].heard, WANTED)
    :: else ->
        printf("n%d confirms the renewal for %d ticks\n", a, n[a].fresh);
        allow_promise(a, n[a].fresh); belief = MAX(belief, n[a].fresh); end_request(a)
    fi
}

inline report(a) { /* The client counts the reported time from when it sent the request. */
    count = (n[a].expiring -> 0 : (report_limit -> MIN(n[a].over, n[a].promised) : n[a].over));
    printf("n%d reports %d ticks left\n", a, count);
    belief = MAX(belief, count - (TTL - n[a].fresh)); end_request(a)
}

inline tick() {
    printf("tick\n");
    AGE(belief); AGE(touch); AGE(late_time);
    for (i : 0 .. 2) {
        AGE(n[i].over); AGE(n[i].promised); AGE(n[i].time); AGE(n[i].fresh);
        if :: !n[i].fresh -> end_request(i) :: else fi
    }
}

/* A leader that can reach no other node has only local steps left, which it could also have taken earlier. */
#define IS_CUT_OFF(a, b, c) (n[a].role && n[b].term > n[a].term && n[c].term > n[a].term && round_after_arrival)
inline settle() {
    assert(!gone || !belief);
    if
    :: IS_CUT_OFF(0, 1, 2) -> step_down(0)
    :: IS_CUT_OFF(1, 0, 2) -> step_down(1)
    :: IS_CUT_OFF(2, 0, 1) -> step_down(2)
    :: else
    fi
}

#define ELECT(guard, action) :: d_step { guard -> action; settle() }
#define DO(guard, action) ELECT(!electing && guard, action)
#define SERVES(a) (n[a].role == SERVING && !gone)
#define MAY_PROPOSE(a) (SERVES(a) && entries < ENTRIES)
#define REACHES(a, b) (n[b].term <= n[a].term && !gone)

/* Each term has one candidate. Nodes 1 and 2 are alike, so node 1 stands first. */
#define MAY_STAND(a) (!gone && terms < TERMS && (a != 2 || second_has_stood) && \
                      (terms < TERMS - 1 || belief || touch || LAST_WORKS))

#define NODE(a) \
    DO(MAY_STAND(a), stand(a, 0)) \
    DO(MAY_STAND(a) && n[a].copy, stand(a, 1)) \
    ELECT(!gone && n[a].role == ELECTED && (n[a].stored || !own_entry_first), start_leading(a)) \
    DO(SERVES(a) && n[a].stored > n[a].applied, commit(a)) \
    DO(SERVES(a), arrive(a, RENEWAL)) \
    DO(SERVES(a) && READS, arrive(a, READ)) \
    DO(n[a].request == RENEWAL && n[a].confirmed && (!n[a].expiring || !expiring_not_renewed), renew(a)) \
    DO(n[a].request == READ && n[a].confirmed, report(a)) \
    DO(MAY_PROPOSE(a) && !touched, printf("n%d proposes a command that touches the lease\n", a); \
       propose(a, ENTRY(TOUCH, 0, 0)); touched = 1; touch = TTL) \
    DO(SERVES(a) && !n[a].over && !expired, printf("n%d proposes the expiry\n", a); \
       append(a, ENTRY(EXPIRE, n[a].generation, 0)); n[a].expiring = 1; expired = 1) \
    DO(MAY_PROPOSE(a) && CHECKPOINTS && n[a].over < TTL && !n[a].expiring && \
       (!n[a].noted || TTL > 1 && !n[a].heard), \
       printf("n%d proposes a checkpoint with %d ticks left\n", a, n[a].over); \
       propose(a, ENTRY(SILENT, n[a].generation, n[a].over + 1)); n[a].noted = n[a].noted || logged_from_proposal) \
    DO(MAY_PROPOSE(a) && n[a].heard == WANTED, printf("n%d proposes lease.heard\n", a); \
       propose(a, ENTRY(HEARD, 0, 0)); n[a].heard = PROPOSED)

#define PAIR(a, b) \
    ELECT(REACHES(a, b) && n[a].role == CANDIDATE, vote(a, b, 0)) \
    ELECT(REACHES(a, b) && n[a].role && n[a].term > 1 && COVERS(a, b) && (n[a].role != SERVING || !late_copy_ignored), \
       vote(a, b, 1)) \
    DO(REACHES(a, b) && n[a].role == CANDIDATE && COVERS(a, b) && !copy_after_term, \
       printf("n%d sends its times to n%d, but stays in its term\n", b, a); merge(a, b)) \
    DO(REACHES(a, b) && n[a].role >= ELECTED, replicate(a, b, 0)) \
    DO(REACHES(a, b) && SERVES(a) && (n[a].generation > n[b].generation || n[a].dormant > n[b].dormant), \
       replicate(a, b, 1)) \
    DO(REACHES(a, b) && n[a].request && !n[a].confirmed, acknowledge(a, b, 1)) \
    DO(REACHES(a, b) && n[a].request && !n[a].confirmed && n[b].copy == COMPLETE, acknowledge(a, b, 0)) \
    DO(REACHES(a, b) && SERVES(a) && COPIES, adopt(a, b, 0)) \
    DO(REACHES(a, b) && SERVES(a) && COPIES && n[a].request && !n[a].confirmed, adopt(a, b, 1))

init {
    OPTION(without, "WITHOUT"); OPTION(TTL, "TTL"); OPTION(TERMS, "TERMS"); OPTION(ENTRIES, "ENTRIES");
    OPTION(CHECKPOINTS, "CHECKPOINTS"); OPTION(COPIES, "COPIES"); OPTION(READS, "READS");
    OPTION(DORMANT, "DORMANT");
    d_step { /* Node 0 leads term 1, and has just granted the lease. */
        for (i : 0 .. 2) {
            n[i].term = 1; n[i].last_term = 1;
            if :: COPIES -> n[i].copy = COMPLETE; n[i].copy_term = 1; n[i].time = TTL :: else fi
        };
        n[0].role = SERVING; n[0].over = TTL; allow_promise(0, TTL); belief = TTL
    }
end:
    do
    DO(!gone, tick())
    NODE(0) NODE(1) NODE(2)
    PAIR(0, 1) PAIR(0, 2) PAIR(1, 0) PAIR(1, 2) PAIR(2, 0) PAIR(2, 1)
    od
}
