/* Any bytes as a DNS query, and as the name and address of a member. Every response must be well-formed. */
#include "base/check.h"
#include "coordd/cli/dns/responder.h"

#include <stdio.h>

static void fill(struct dns_zone *zone, struct slice input)
{
    struct buffer targets = {0}, updates = {0};
    char text[300];
    dns_update_add_target(&targets, input, 1);
    dns_update_add_target(&targets, SLICE("db.example:1"), 1);
    dns_update_name(&updates, "db", NULL, &targets);
    for (size_t i = 0; i < input.size % 64; i++) {
        snprintf(text, sizeof text, i % 4 ? "10.0.0.%zu:%zu" : "[fd00::%zu]:%zu", i / 3, i + 1);
        CHECK(dns_update_add_target(&targets, slice_text(text), 1));
    }
    snprintf(text, sizeof text, "%.*s", SLICE_ARGS(input));
    dns_update_name(&updates, "web", NULL, &targets);
    dns_update_name(&updates, "web", text, &targets);
    dns_update_name(&updates, text, NULL, NULL);
    dns_update_validity(&updates, 1);
    CHECK(dns_zone_apply(zone, buffer_slice(&updates)) == updates.size);
    buffer_free(&targets);
    buffer_free(&updates);
}

static void check_response(struct buffer *response, struct slice message)
{
    struct dns_query query, echoed;
    CHECK(dns_query_parse(&query, message) == (response->size > 0));
    if (!response->size) return;
    CHECK(!dns_query_parse(&echoed, buffer_slice(response)));
    response->data[2] = 0; /* the parser now reads all its records */
    CHECK(dns_query_parse(&echoed, buffer_slice(response)));
    CHECK(echoed.id == query.id && echoed.edns == query.edns && slice_equal(echoed.question, query.question));
    CHECK(!echoed.error || !query.question.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dns_responder responder = {.random = size};
    struct buffer response = {0};
    CHECK(dns_name_parse(&responder.domain, "coordd.internal"));
    fill(&responder.groups, slice_of(data, size));
    for (int tcp = 0; tcp < 2; tcp++) {
        dns_respond(&responder, slice_of(data, size), tcp, 0, &response);
        check_response(&response, slice_of(data, size));
    }
    dns_zone_free(&responder.groups);
    buffer_free(&response);
    return 0;
}
