/* What else a node sees: clocks, its mailbox, its log lines; and how it dies. */
#include "tests/sim/sim.h"

#include "api/call/answers.h"
#include "base/check.h"
#include "base/memory.h"
#include "coordd/process/clock.h"
#include "coordd/credentials/jwt_signature.h"
#include "coordd/process/log.h"
#include "tests/sim/judges/judge_calls.h"
#include "tests/sim/judges/judge_creation.h"
#include "tests/sim/judges/judge_level.h"
#include "tests/sim/judges/judge_size.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* --- clocks --- */

uint64_t sim_local_ms(const struct sim_node *sim)
{
    return world.now_ms + sim->lag_ms;
}

uint64_t node_clock_ms(const struct sim_node *sim)
{
    return sim->offset_ms + sim_local_ms(sim) + sim_local_ms(sim) * sim->rate_ppm / 1000000;
}

uint64_t boottime_ms(void)
{
    return sim_current ? node_clock_ms(sim_current) : world.now_ms;
}

uint64_t wallclock_ms(void)
{
    return SIM_EPOCH_MS + sim_current->wall_ms + sim_local_ms(sim_current);
}

uint64_t readclock_ms(void)
{
    return 0;
}

/* The simulated clients use access tokens only. */
bool jwt_signature_is_valid(const struct jwk *jwk, struct slice signed_part, struct slice signature)
{
    (void)jwk, (void)signed_part, (void)signature;
    return false;
}

uint64_t steady_us(void)
{
    return sim_local_ms(sim_current) * 1000;
}

uint64_t random_number(void)
{
    return draw(UINT32_MAX) << 32 | (draw(UINT32_MAX) + 1);
}

/* --- deaths --- */

_Noreturn void sim_die(enum death how)
{
    longjmp(sim_current->death, (int)how);
}

void fatal(const char *format, ...)
{
    char text[600];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (sim_current && sim_current->eio) {
        sim_trace("%s dies of its disk: %s", sim_current->name, text);
        sim_die(DEATH_FATAL);
    }
    sim_fail("%s: fatal: %s", sim_current ? sim_current->name : "the judge", text);
}

void check_failed(const char *file, int line, const char *condition)
{
    sim_fail("%s: invariant broken at %s:%d: %s", sim_current ? sim_current->name : "the judge", file, line,
             condition);
}

/* A node that refuses to go on ends by itself. */
void _exit(int status)
{
    (void)status;
    if (sim_current) sim_die(DEATH_EXIT);
    abort();
}

/* --- log lines --- */

void log_configure(const char *least, const char *format)
{
    (void)least, (void)format;
}

void log_pairs(enum log_level level, const char *fact, const struct log_pair *pairs, unsigned count)
{
    char text[700];
    size_t size = (size_t)snprintf(text, sizeof text, "%s: %s", sim_current ? sim_current->name : "?", fact);
    (void)level;
    if (strncmp(fact, "this node stops: its data directory is an older copy", 52) == 0)
        mark(MARK_OLD_DATA_REFUSED);
    if (strncmp(fact, "replacing an unreachable member", 31) == 0) mark(MARK_DISK_REPLACED);
    if (strncmp(fact, "a member has a new address", 26) == 0) mark(MARK_ADDRESS_CHANGED);
    if (strncmp(fact, "compaction finished", 19) == 0) mark(MARK_STATE_COPIED);
    if (strncmp(fact, "the disk is slow: transferring", 30) == 0) mark(MARK_SLOW_DISK_LEFT);
    if (strcmp(fact, "repair finished") == 0) mark(MARK_REPAIRED);
    if (strncmp(fact, "a learner has caught up", 23) == 0) mark(MARK_LEARNER_PROMOTED);
    if (strcmp(fact, "changing the cluster membership") == 0 && strcmp(pairs[1].value, "cluster.add") == 0)
        mark(MARK_NODE_JOINED);
    for (unsigned i = 1; i < count && size < sizeof text; i++)
        size += (size_t)snprintf(text + size, sizeof text - size, " %s=%s", pairs[i].key, pairs[i].value);
    sim_trace("%s", text);
}

const char *log_number(uint64_t number)
{
    static char numbers[32][24];
    static unsigned next;
    char *text = numbers[next++ % 32];
    snprintf(text, sizeof *numbers, "%llu", (unsigned long long)number);
    return text;
}

const char *log_hexadecimal(uint64_t number, char text[24])
{
    snprintf(text, 24, "%016llx", (unsigned long long)number);
    return text;
}

/* --- the mailbox --- */

static struct sim_node *of_mailbox(const struct mailbox *mailbox)
{
    return (struct sim_node *)(uintptr_t)mailbox;
}

struct call *call_new(void)
{
    static uint64_t numbers;
    struct call *call = memory_new(sizeof *call);
    call->number = ++numbers;
    return call;
}

void call_free(struct call *call)
{
    arena_free(&call->arena);
    free(call);
}

void response_backlog_add(struct call *call)
{
    (void)call;
}

size_t response_backlog_bytes(void)
{
    return 0;
}

bool response_backlog_is_full(void)
{
    return false;
}

static void wake(struct sim_node *sim)
{
    if (sim->run_at_ms > world.now_ms) sim->run_at_ms = world.now_ms;
}

void mailbox_wake(struct mailbox *mailbox)
{
    wake(of_mailbox(mailbox));
}

void mailbox_submit(struct mailbox *mailbox, struct call_chain calls)
{
    struct sim_node *sim = of_mailbox(mailbox);
    CHAIN_SPLICE(&sim->calls, &calls, link);
    wake(sim);
}

void mailbox_notify(struct mailbox *mailbox, struct notice *notice)
{
    struct sim_node *sim = of_mailbox(mailbox);
    CHAIN_APPEND(&sim->notices, notice, link);
    wake(sim);
}

struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes)
{
    (void)large_bytes;
    struct sim_node *sim = of_mailbox(mailbox);
    struct mail mail = {0};
    CHAIN_SPLICE(&mail.calls, &sim->calls, link);
    CHAIN_SPLICE(&mail.notices, &sim->notices, link);
    judge_calls_taken(sim, mail.calls);
    judge_creation_calls(sim, mail.calls);
    return mail;
}

/* Whatever lies there is lost with the process. */
void mailbox_crash(struct sim_node *sim)
{
    sim->unanswered.first = sim->unanswered.last = NULL;
    sim->calls = (struct call_chain){0};
    sim->notices = (struct notice_chain){0};
}

int mailbox_descriptor(const struct mailbox *mailbox)
{
    (void)mailbox;
    return -1;
}

void mailbox_deliver(struct call_chain calls)
{
    judge_calls_delivered(sim_current, calls);
    judge_level_responses(sim_current, calls);
    if (anew_takes(calls.first)) return;
    const struct node *node = sim_current->node;
    uint64_t work_ms = judge_size_turn_ms() + judge_size_turn_ms() / 16; /* A clock may run fast. */
    if (node && node->raft && calls.first && node_clock_ms(sim_current) > node->saved_ms + 1 + work_ms)
        sim_fail("%s tells what leases had left %llu ms ago", sim_current->name,
                 (unsigned long long)(node_clock_ms(sim_current) - node->saved_ms));
    if (sim_current->node && sim_current->node->raft) judge_applied(sim_current);
    CHAIN_EACH (call, &calls, link) {
        if (call->stream)
            readers_answer(call);
        else
            clients_answer(call);
    }
}

void mailbox_ask_barrier(struct mailbox *mailbox, uint64_t number)
{
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = NOTICE_BARRIER, .number = number};
    mailbox_notify(mailbox, notice);
}

size_t mailbox_barrier_count(const struct mailbox *mailbox)
{
    (void)mailbox;
    return 1;
}
