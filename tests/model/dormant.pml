/* Steps 10 and 11 of lib/coord/lease/README.md: the lease time, and one lease that ages, becomes dormant and wakes again.
 *
 * The property: once an expiry has taken effect, no client believes that the lease has time left.
 *
 * The model assumes what lease.pml shows: an entry takes effect before the next leader begins or never, a response
 * needs a leader that still led when the request arrived, and a new leader without a checkpoint gives a full TTL.
 * lease.pml also covers what a dormant lease does to the times of step 8. Leaders change any number of times, and time
 * passes with or without one. A restore returns to the state of one backup. The bounds are a TTL of three ticks, one
 * entry in flight, and a lease time of at most END. The model leaves out the margins and clock drift. */
#include "options.pml"

#define lease_time_continued RULE(1)
#define lease_time_not_ahead RULE(2)
#define dormant_from_proposal RULE(3)
#define dormant_renewal_logged RULE(4)
#define dormant_generation RULE(5)
#define restore_voids_dormant RULE(6)

#define TTL 3
#define END 8

#define NONE 0
#define TIME 1
#define DORMANT 2
#define TOUCH 3
#define AGING 4

typedef Rows { byte time, restored, since, aging, left }; /* `since` or `aging` is the lease time of the checkpoint. */
Rows rows, backup;
byte entry, entry_time, entry_left;
bit entry_is_stale; /* The lease has had a new generation since the entry was proposed. */
byte time, over;    /* The leader's lease time, and the remaining time of a lease that it has in memory. */
byte belief;
bit leads = 1, noted, has_backup, gone;

#define ROW_OVER (rows.since <= rows.restored -> rows.restored + 1 + TTL : rows.since + rows.left)
#define LEFT (rows.since -> (ROW_OVER > time -> ROW_OVER - time : 0) : over)

inline copy(to, from) {
    to.time = from.time; to.restored = from.restored; to.since = from.since; to.aging = from.aging; to.left = from.left
}
inline forget_entry() { entry = NONE; entry_time = 0; entry_left = 0; entry_is_stale = 0 }
inline step_down() { leads = 0; time = 0; over = 0; noted = 0 }

inline touch() {
    rows.since = 0; rows.aging = 0; rows.left = 0;
    if :: leads -> over = TTL; noted = 0 :: else fi
}

inline apply() {
    printf("the entry of kind %d is applied\n", entry);
    rows.time = MAX(rows.time, entry_time);
    if
    :: entry == TOUCH -> touch()
    :: entry == DORMANT && (!entry_is_stale || !dormant_generation) ->
        rows.since = entry_time; rows.aging = 0; rows.left = entry_left; over = 0; noted = 0
    :: entry == AGING && !entry_is_stale && !rows.since -> rows.aging = entry_time; rows.left = entry_left
    :: else
    fi;
    forget_entry()
}

init {
    OPTION(without, "WITHOUT");
    d_step { rows.time = 1; time = 1; over = TTL; belief = TTL }
    do
    :: d_step { !gone && time < END -> printf("tick\n"); AGE(belief); AGE(over); time = time + leads }
    :: d_step { leads && !entry && (rows.since || rows.aging) && time < END -> printf("the leader proposes its lease time\n");
                entry = TIME; entry_time = time + !lease_time_not_ahead }
    :: d_step { leads && !entry && LEFT -> printf("the leader proposes to make the lease dormant\n");
                entry = DORMANT; entry_time = time; entry_left = LEFT; noted = dormant_from_proposal }
    :: d_step { leads && !entry && over -> printf("the leader proposes a checkpoint with its lease time\n");
                entry = AGING; entry_time = time; entry_left = over; noted = 1 }
    :: d_step { leads && !entry -> printf("the leader proposes lease.heard\n"); entry = TOUCH }
    :: d_step { leads && (entry == DORMANT || entry == AGING) -> printf("an earlier command touches the lease\n");
                touch(); belief = TTL; entry_is_stale = 1 }
    :: d_step { entry -> apply() }
    :: d_step { entry && !leads -> printf("the entry is lost\n"); forget_entry() }
    :: d_step { leads && !noted && (!rows.since || !dormant_renewal_logged) -> printf("a renewal is confirmed\n");
                over = TTL; belief = TTL }
    :: d_step { leads -> printf("a read reports %d ticks\n", LEFT); belief = MAX(belief, LEFT) }
    :: d_step { leads && !LEFT -> printf("the lease expires\n"); gone = 1; step_down() }
    :: d_step { leads -> printf("the leader fails\n"); step_down() }
    :: d_step { !leads && !entry && !gone -> printf("a new leader begins\n"); leads = 1;
                time = MIN(rows.time + !lease_time_continued, END + 1); /* Its own clock may be ahead. */
                over = (rows.since -> 0 : (rows.aging -> MAX(rows.aging + rows.left, time) - time : TTL));
                noted = rows.aging != 0 }
    :: d_step { !has_backup && !rows.restored -> printf("a backup is taken\n"); copy(backup, rows); has_backup = 1 }
    :: d_step { has_backup && !leads && !entry && !gone -> printf("the backup is restored\n"); copy(rows, backup);
                has_backup = 0; rows.aging = 0;
                if :: restore_voids_dormant -> rows.restored = rows.time; rows.time++ :: else fi }
    :: assert(!gone || !belief)
    od
}
