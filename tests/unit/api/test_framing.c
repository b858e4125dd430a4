// links: api lib
/* The scanner finds the same request boundaries and the same faults however the bytes are split. */
#include "api/http/framing.h"
#include "tests/unit/cmocka_all.h"

#define CHUNKED "PUT /k HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
#define GET "GET / HTTP/1.1\r\nHost: a\r\n\r\n"

static const struct {
    const char *bytes;
    uint64_t requests;
    bool malformed;
} cases[] = {
    {GET "\r\n" GET "GET / HTTP/1.0\n\n", 3, false},
    {"PUT / HTTP/1.1\r\nCONTENT-LENGTH: 10\r\n\r\n\n\n\n\n\n\n\n\nx\n" GET, 2, false},
    {"PUT / HTTP/1.1\r\nContent-Length: 18446744073709551617\r\n\r\nx" GET, 0, false},
    {"content-length:9 / HTTP/1.1\r\nTransfer-Encodings: a\r\nX-Content-Length: 9\r\n\r\n" GET, 2, false},
    {CHUNKED "A ;x=\"y\"\r\n\n\n\n\n\n\n\n\n\n\n\r\n0\r\nName: value\r\n\r\n" GET, 2, false},
    {CHUNKED "10000000000000001\r\nx\n", 0, false},
    {GET CHUNKED "1\r\nx\r\n0\r\n\r\n" CHUNKED "1\n", 2, true},
    {CHUNKED "\r\n", 0, true},
    {CHUNKED "0;a;b = c ; d=\"\\\";\" \r\n\r\n", 1, false},
    {CHUNKED "1;\r", 0, true},
    {CHUNKED "1;a=\r", 0, true},
    {CHUNKED "1;a b", 0, true},
    {CHUNKED "1;a=b=", 0, true},
    {CHUNKED "1;a=b\"", 0, true},
    {CHUNKED "1;a=\"b\"c", 0, true},
    {CHUNKED "1;a=\"\\\"\r", 0, true},
    {CHUNKED "1;a=\"\\\r", 0, true},
    {CHUNKED "0x1\r\n", 0, true},
    {CHUNKED "1\rx", 0, true},
    {CHUNKED "1\r\nxy", 0, true},
    {CHUNKED "0\r\nName: a\r\n folded\r\n\r\n", 0, true},
    {CHUNKED "0\r\n\n" GET, 0, true},
};

static void every_split_gives_the_same_result(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice all = slice_text(cases[i].bytes);
        for (size_t piece = 1; piece <= all.size; piece++) {
            struct framing framing = {0};
            for (size_t at = 0; at < all.size; at += piece)
                framing_scan(&framing,
                             slice_of(all.data + at, all.size - at < piece ? all.size - at : piece));
            if (framing.requests != cases[i].requests ||
                framing_is_malformed(&framing, framing.requests) != cases[i].malformed)
                fail_msg("case %zu in pieces of %zu bytes: %d requests, state %d", i, piece,
                         (int)framing.requests, (int)framing.state);
            if (framing.requests) assert_false(framing_is_malformed(&framing, framing.requests - 1));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_split_gives_the_same_result)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
