// links: daemon -Wl,--wrap=getaddrinfo
/* Links that carry bulk data, and peers whose names do not resolve. */
#include "tests/unit/node/fake/wrap.h"
#include "tests/unit/peers/peers_test.h"

#include <netdb.h>
#include <stdatomic.h>

enum dns { DNS_WORKS, DNS_FAILS, DNS_IS_STALE, DNS_HANGS };
static _Atomic enum dns dns;
static uint8_t bulk[PEERS_QUEUE_MAX / 4];

FAKE(int, getaddrinfo, const char *host, const char *port, const struct addrinfo *hints,
     struct addrinfo **found)
{
    if (hints->ai_flags & AI_NUMERICHOST) return REAL(getaddrinfo)(host, port, hints, found);
    while (dns == DNS_HANGS) poll(NULL, 0, 1);
    if (dns == DNS_FAILS) return EAI_AGAIN;
    return REAL(getaddrinfo)(dns == DNS_IS_STALE ? "127.0.0.2" : "127.0.0.1", port, hints, found);
}

static void the_last_good_address_is_dialled(void **state)
{
    (void)state;
    struct party *a = party_new(1, 7), *b = party_new(2, 7);
    char address[64];
    snprintf(address, sizeof address, "localhost:%u", peers_port(b->peers));
    follow(a, 2, address);
    for (enum dns fault = DNS_WORKS; fault <= DNS_HANGS; fault++) {
        size_t greetings = a->greetings;
        dns = fault;
        peers_identify(a->peers, 7);
        UNTIL(a->greetings > greetings);
    }
    dns = DNS_WORKS;
    assert_int_equal(a->gone, 0);
}

/* The sender stops after one flush, so most of the bulk data never leaves it. */
static void an_urgent_frame_overtakes_bulk_data(void **state)
{
    (void)state;
    struct party *a = party_new(1, 7), *b = party_new(2, 7);
    follow(a, 2, b->address);
    follow(b, 1, a->address);
    UNTIL(a->greetings == 2 && b->greetings == 2);
    for (int i = 0; i < 3; i++)
        assert_true(peers_send_on(a->peers, 2, PEER_BULK, slice_of(bulk, sizeof bulk)));
    assert_true(peers_send(a->peers, 2, slice_text("urgent")));
    peers_flush(a->peers);
    assert_true(peers_is_busy(a->peers, 2, PEER_BULK));
    assert_false(peers_is_busy(a->peers, 2, PEER_URGENT));
    a->frozen = true;
    UNTIL(b->bytes % sizeof bulk);
    a->frozen = false;
    UNTIL(b->frames == 4 && !peers_is_busy(a->peers, 2, PEER_BULK));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_last_good_address_is_dialled, parties_close),
        cmocka_unit_test_teardown(an_urgent_frame_overtakes_bulk_data, parties_close),
    };
    return cmocka_run_group_tests(tests, sockets_may_break, NULL);
}
