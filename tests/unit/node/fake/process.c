/* The clocks, the API threads, the log messages and the end of the process. */
#include "coordd/process/log.h"
#include "base/memory.h"
#include "coordd/node/request/access/journal_writer.h"
#include "tests/unit/node/fake/node.h"
#include "tests/unit/node/fake/wrap.h"

#include <stdio.h>
#include <unistd.h>

/* --- the clocks --- */

uint64_t fake_true_ms(void)
{
    return FAKE_EPOCH_MS + fake.clock.now_ms;
}

FAKE(uint64_t, boottime_ms, void)
{
    return fake.clock.now_ms;
}

FAKE(uint64_t, wallclock_ms, void)
{
    return fake_true_ms() + fake.clock.ahead_ms;
}

/* Reads are evaluated at the time of the state's mark. */
FAKE(uint64_t, readclock_ms, void)
{
    return 0;
}

/* By default no time passes during a flush, so the node never moves its flushes to another thread. */
FAKE(uint64_t, steady_us, void)
{
    return fake.clock.now_ms * 1000 + (fake.clock.work_us ? fake.clock.work_us() : 0);
}

/* --- the API threads --- */

FAKE(struct call *, call_new, void)
{
    static uint64_t number;
    struct call *call = memory_new(sizeof *call);
    fake.allocated_calls++;
    call->number = ++number;
    return call;
}

FAKE(void, call_free, struct call *call)
{
    arena_free(&call->arena);
    free(call);
    fake.allocated_calls--;
}

FAKE(void, mailbox_deliver, struct call_chain calls)
{
    CHAIN_SPLICE(&fake.delivered, &calls, link);
}

FAKE(void, mailbox_post, struct batch_chain batches)
{
    assert_null(batches.first);
}

FAKE(bool, response_backlog_is_full, void)
{
    return fake.backlog_is_full;
}

FAKE(struct mail, mailbox_take, struct mailbox *mailbox, size_t large_bytes)
{
    return mailbox ? REAL(mailbox_take)(mailbox, large_bytes) : (struct mail){0};
}

FAKE(size_t, mailbox_barrier_count, const struct mailbox *mailbox)
{
    return mailbox ? REAL(mailbox_barrier_count)(mailbox) : 0;
}

FAKE(void, mailbox_show, struct mailbox *mailbox, const struct node_view *view)
{
    if (mailbox) REAL(mailbox_show)(mailbox, view);
}

struct call_chain fake_take_responses(struct pending *pending)
{
    pending_deliver(pending);
    struct call_chain calls = fake.delivered;
    fake.delivered = (struct call_chain){0};
    return calls;
}

/* --- what the operator sees --- */

static void add_line(struct fake_lines *to, const char *prefix, const char *text)
{
    snprintf(to->lines[to->count++ % FAKE_LINES], sizeof *to->lines, "%s%s", prefix, text);
}

FAKE(void, log_pairs, enum log_level level, const char *fact, const struct log_pair *pairs, unsigned count)
{
    static const char *const prefixes[] = {"DEBUG ", "INFO ", "WARN ", "ERROR "};
    add_line(&fake.logged, prefixes[level], fact);
    REAL(log_pairs)(level, fact, pairs, count);
}

FAKE(void, journal_writer_add, struct node *node, enum journal_kind kind, const char *reason,
     struct slice detail)
{
    if (fake.journal_kind) assert_int_equal(kind, fake.journal_kind);
    add_line(&fake.journal, "", reason);
    if (node->rows) REAL(journal_writer_add)(node, kind, reason, detail);
}

FAKE(void, journal_writer_action, struct node *node, const struct call *call)
{
    if (node->rows) REAL(journal_writer_action)(node, call);
}

void fake_exit_on_damage(const char *text)
{
    (void)text;
    _exit(1);
}

FAKE(void, _exit, int status)
{
    if (fake.on_exit) longjmp(*fake.on_exit, status + 1);
    REAL(_exit)(status);
}
