/* Grants that are taken away (lib/coord/grant/README.md): by a break, which leaves the lease alive if other things are
 * attached to it, or together with the lease, as by a revocation or a join.
 *
 * The property: once the next grant has been made, the former holder does not believe that it has time left.
 *
 * The model assumes what lease.pml shows: a lease or a timer lasts for a TTL after it started or after a confirmed renewal
 * arrived, under every leader. The bounds are one grant, one renewal in flight and a TTL of three ticks. */
#include "options.pml"

#define former_holder_waited_for RULE(1)
#define former_timer_full_ttl RULE(2)
#define taken_grant_not_renewed RULE(3)

#define TTL 3

byte left = TTL; /* The holder's lease certainly lasts this long. */
byte timer;      /* The same for the timer of the former holder. */
byte belief = TTL;
byte asked;      /* The TTL minus the age of a renewal that a node has accepted and the leader has not confirmed. */
byte answer;     /* The same for a successful response on its way. */
bit taken, has_timer, stopped, passed_on;

init {
    OPTION(without, "WITHOUT");
    do
    :: d_step { !passed_on -> printf("tick\n"); AGE(left); AGE(timer); AGE(belief); AGE(asked); AGE(answer) }
    :: d_step { !stopped && !passed_on -> printf("a node accepts a renewal, perhaps from an outdated state\n"); asked = TTL }
    :: d_step { asked && left && !passed_on -> printf("the leader confirms it, and the node checks the grant again\n");
                left = MAX(left, asked); answer = (taken && taken_grant_not_renewed -> answer : asked); asked = 0 }
    :: d_step { answer && !stopped -> printf("the holder gets the response\n"); belief = MAX(belief, answer); answer = 0 }
    :: d_step { left && (!taken || has_timer) && !passed_on -> printf("the lease is renewed for something else\n"); left = TTL }
    :: d_step { !taken -> printf("the grant is taken from its lease\n"); taken = 1; has_timer = 1;
                timer = (former_timer_full_ttl -> TTL : TTL - 1) }
    :: d_step { !taken -> printf("the lease is taken away\n"); taken = 1 }
    :: d_step { !stopped -> printf("the holder stops, and reports that\n"); stopped = 1; belief = 0 }
    :: d_step { taken && (stopped || !left || (has_timer && !timer) || !former_holder_waited_for) ->
                printf("the next client gets the grant\n"); passed_on = 1 }
    :: assert(!passed_on || !belief)
    od
}
