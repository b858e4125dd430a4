/* See promises.h. */
#include "tests/sim/judges/promises.h"

#include "base/min_max.h"
#include "coord/lease/lease_dormant.h"
#include "coord/lease/lease_clock.h"
#include "tests/sim/judges/ledger.h"

enum { SAMPLE_TURNS = 64, ROUNDING_MS = 2 };

static struct map promises, expiries; /* Both map a lease to a time. */
static uint64_t newest_term;          /* The latest term whose leader has begun to serve. */

void promises_add(uint64_t lease, uint64_t until_ms)
{
    if (lease && !world.faults.wild_clocks && until_ms > ledger_time(&promises, lease))
        ledger_set_time(&promises, lease, until_ms);
}

/* A report can arrive after the expiry. The client allows for the difference between the rates of the clocks. */
static void add_report(uint64_t lease, uint64_t from_ms, uint64_t left_ms)
{
    if (!lease || left_ms <= ROUNDING_MS || left_ms == RECORD_UNKNOWN || world.faults.wild_clocks) return;
    uint64_t until_ms = from_ms + left_ms - left_ms / 50 - ROUNDING_MS,
             expired_ms = ledger_time(&expiries, lease);
    if (expired_ms && until_ms > larger(expired_ms, world.now_ms))
        sim_fail("lease L%llx has expired, but is reported with %llu ms left", (unsigned long long)lease,
                 (unsigned long long)left_ms);
    promises_add(lease, until_ms);
}

static void add_record(const struct record *shape, const void *data, uint64_t from_ms)
{
    if (!shape || !data) return;
    add_report(record_number(shape, data, "lease"), from_ms, record_number(shape, data, "expires_in_ms"));
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct field *field = &shape->fields[i];
        const void *member = (const char *)data + field->offset;
        if (field->type == FIELD_RECORD) add_record(field->record, *(const void *const *)member, from_ms);
        if (field->type != FIELD_LIST && field->type != FIELD_RESULTS) continue;
        const struct list *list = member;
        const struct operation_result *results = list->items;
        for (size_t k = 0; k < list->count; k++) {
            if (field->type == FIELD_RESULTS)
                add_record(results[k].shape, results[k].data, from_ms);
            else
                add_record(field->record, (const char *)list->items + k * field->record->size, from_ms);
        }
    }
}

void promises_add_response(const struct call *call, uint64_t sent_ms)
{
    add_record(call->response.shape, call->response.result, sent_ms);
}

void promises_check_expiry(uint64_t lease, uint64_t index)
{
    uint64_t until_ms = ledger_time(&promises, lease);
    if (world.now_ms < until_ms)
        sim_fail("lease L%llx expired at entry %llu, %llu ms before what a client was promised",
                 (unsigned long long)lease, (unsigned long long)index,
                 (unsigned long long)(until_ms - world.now_ms));
    ledger_set_time(&expiries, lease, world.now_ms);
}

/* An expiry would show a short deadline only if the client happened to stay silent until then. */
static void check_deadline(const struct sim_node *sim, const struct lease_row *row, uint64_t over_ms)
{
    uint64_t deadline_ms = over_ms + lease_margin_ms(row->ttl_ms, sim->node->settings.heartbeat_ms);
    uint64_t left_ms = deadline_ms - lesser(deadline_ms, node_clock_ms(sim));
    uint64_t end_ms = sim_local_ms(sim) + left_ms * 1000000 / (1000000 + sim->rate_ppm);
    uint64_t until_ms = ledger_time(&promises, row->id);
    if (until_ms > end_ms)
        sim_fail("the new leader %s would end lease L%llx %llu ms before what a client was promised",
                 sim->name, (unsigned long long)row->id, (unsigned long long)(until_ms - end_ms));
}

static void check_inherited_deadlines(const struct sim_node *sim)
{
    const struct node *node = sim->node;
    struct arena arena = {0};
    struct lease_pace pace;
    struct lease_row row;
    for (size_t place = 0; lease_clock_next_pace(node->leases, &place, &pace);)
        if (lease_next(judge_rows(), &arena, pace.lease - 1, &row) && row.id == pace.lease)
            check_deadline(sim, &row, pace.over_ms);
    for (row.id = 0; lease_next(node->rows, &arena, row.id, &row);) {
        uint64_t left_ms = lease_clock_remaining(node->leases, row.id, node->now_ms);
        if (left_ms) check_deadline(sim, &row, node->now_ms + left_ms);
        if (row.aging_ms && row.aging_ms < lease_stored_time_ms(node->rows)) mark(MARK_LEASE_AGED);
    }
    arena_free(&arena);
}

/* These are the times in stale reads, initial states and discovery streams, whether or not a client requests one. */
static void add_unconfirmed_reports(const struct sim_node *sim)
{
    struct arena arena = {0};
    for (struct lease_row row = {0}; lease_next(sim->node->rows, &arena, row.id, &row);)
        add_report(row.id, sim_local_ms(sim),
                   lease_clock_remaining_unconfirmed(sim->node->leases, row.id, node_clock_ms(sim)));
    arena_free(&arena);
}

void promises_check_leader(const struct sim_node *sim)
{
    static uint64_t turns;
    uint64_t term = sim->node->leader.term;
    if (!term) return;
    if (term > newest_term) check_inherited_deadlines(sim);
    if (term != newest_term || ++turns % SAMPLE_TURNS == 0) add_unconfirmed_reports(sim);
    newest_term = larger(newest_term, term);
}
