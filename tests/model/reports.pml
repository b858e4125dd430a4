/* The reports of lib/coord/lease/README.md that do not count from a confirmed request: the response to an etcd
 * keep-alive, the keepalive of a hold stream, and a leader's report without a read round.
 *
 * The property: once the grant has ended, no client believes that it has time left.
 *
 * The model assumes what lease.pml shows: a lease lasts for a TTL after a confirmed renewal arrived, or after a time at
 * which the leader that touched it still led. The bounds are one grant and a TTL of three ticks. The model leaves out
 * the margins, clock drift, and the delay between a node and its client. */
#include "options.pml"

#define response_deducts_delay RULE(1)
#define hold_outlasts_keepalive RULE(2)
#define unconfirmed_deducts_doubt RULE(3)
#define hold_outlasts_connection RULE(4)

#define TTL 3

byte left = TTL; /* The lease certainly lasts this long. */
byte belief;     /* A client relies on the grant for this long. */
byte renewal;    /* The TTL minus the age of the keep-alive in flight. */
byte reported;   /* The time in the stream's last keepalive. */
byte touch;      /* The TTL minus the age of an entry that a quorum has stored and the leader has not applied. */
byte over, doubt; /* The leader's remaining time for that entry, and how long it took to apply it. */
bit streams, stream_ended, gone;

init {
    OPTION(without, "WITHOUT");
    if :: streams = 1 :: skip fi;
    do
    :: d_step { !gone -> printf("tick\n"); AGE(left); AGE(belief); AGE(renewal); AGE(reported); AGE(touch); AGE(over) }
    :: d_step { !gone && !left -> printf("the lease expires\n"); gone = 1 }
    :: d_step { !gone -> printf("a renewal arrives, and is confirmed\n"); left = TTL; renewal = TTL }
    :: d_step { !streams && renewal -> printf("the etcd API responds\n");
                belief = MAX(belief, (response_deducts_delay -> renewal : TTL)); renewal = 0 }
    :: d_step { !streams && !gone -> printf("a quorum stores an entry that touches the lease\n"); left = TTL; touch = TTL }
    :: d_step { touch -> printf("the leader applies it, perhaps after it was deposed\n"); over = TTL; doubt = TTL - touch; touch = 0 }
    :: d_step { over > doubt -> printf("the leader reports without a round\n");
                belief = MAX(belief, (unconfirmed_deducts_doubt -> over - doubt : over)) }
    :: d_step { streams && !stream_ended -> printf("the node sends a keepalive\n"); reported = left; belief = left }
    :: d_step { streams && !stream_ended -> printf("the node ends the stream\n"); stream_ended = 1 }
    :: d_step { streams -> printf("the connection closes, which the holder may not see\n"); stream_ended = 1;
                reported = (hold_outlasts_connection -> reported : 0) }
    :: d_step { streams -> printf("the holder stops, and releases the grant\n"); stream_ended = 1; belief = 0; gone = 1 }
    :: d_step { stream_ended && (!reported || !hold_outlasts_keepalive) -> printf("the node releases the grant\n"); gone = 1 }
    :: assert(!gone || !belief)
    od
}
