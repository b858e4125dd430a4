// links: daemon -Wl,--wrap=h2o_socket_get_fd,--wrap=getsockopt,--wrap=setsockopt
/* A link that packet loss slows down, on an imitation of the kernel's socket options. */
#include "tests/unit/cmocka_all.h"

#include "coordd/peers/peer_congestion.h"

#include <errno.h>
#include <linux/tcp.h>
#include <stdio.h>
#include <string.h>

static const char *algorithm = "cubic";
static bool has_bbr;
static unsigned attempts;

int __wrap_h2o_socket_get_fd(void *socket);
int __wrap_getsockopt(int socket, int level, int name, void *value, const unsigned *size);
int __wrap_setsockopt(int socket, int level, int name, const void *value, unsigned size);

int __wrap_h2o_socket_get_fd(void *socket)
{
    (void)socket;
    return -1;
}

int __wrap_getsockopt(int socket, int level, int name, void *value, const unsigned *size)
{
    (void)socket, (void)level;
    if (name == TCP_CONGESTION)
        snprintf(value, *size, "%s", algorithm);
    else
        *(struct tcp_info *)value = (struct tcp_info){.tcpi_notsent_bytes = 1,
                                                      .tcpi_total_retrans = 1,
                                                      .tcpi_min_rtt = 150000,
                                                      .tcpi_snd_ssthresh = 10};
    return 0;
}

int __wrap_setsockopt(int socket, int level, int name, const void *value, unsigned size)
{
    (void)socket, (void)level, (void)name, (void)size;
    attempts++;
    if (has_bbr) algorithm = value;
    errno = ENOENT;
    return has_bbr ? 0 : -1;
}

static void a_link_changes_to_bbr_after_the_module_is_loaded(void **state)
{
    (void)state;
    enum { MINUTE_MS = 60000 };
    struct peer_link link = {.session.stage = PEER_UP};
    uint64_t now_ms = 0;
    for (; now_ms < MINUTE_MS; now_ms += 100) peer_congestion_tend(&link, now_ms);
    assert_in_range(attempts, 1, 10);
    has_bbr = true;
    attempts = 0;
    for (; now_ms < (uint64_t)2 * MINUTE_MS; now_ms += 100) peer_congestion_tend(&link, now_ms);
    assert_string_equal(algorithm, "bbr");
    assert_int_equal(attempts, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_link_changes_to_bbr_after_the_module_is_loaded)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
