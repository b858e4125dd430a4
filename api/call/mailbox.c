/* Two lists under two kinds of lock. The node and the api threads sleep in their event loops on eventfds; a
 * descriptor is written only when its list was empty, so a burst costs one wake-up.
 *
 * Invariants: 1. lists keep the order of arrival. 2. `woken` is true exactly while event_fd is readable, or
 * about to be. 3. A call is in one list at most. */
#include "api/call/inbox.h"

#include "api/call/clock_ns.h"
#include "api/call/boottime.h"
#include "api/metrics/node_view.h"
#include "api/call/decoded_size.h"
#include "base/check.h"
#include "base/memory.h"

#include <poll.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    LOOPS_MAX = 64,
    SPARE_CALLS_MAX = 256, /* per thread, each with at most 64 KiB of arena */
};

struct mailbox {
    pthread_mutex_t mutex;
    int event_fd; /* readable when something came */
    bool woken;
    struct call_chain calls;
    struct call_chain large; /* apart from the others */
    bool large_went;         /* some of them, the last time */
    struct call_chain for_sandbox;
    struct notice_chain notices;
    struct api_loop *loops[LOOPS_MAX];
    size_t loop_count;
    pthread_mutex_t view_mutex;
    _Atomic uint64_t view_version;
    struct node_view view;
};

/* --- calls --- */

static __thread struct spare_calls {
    struct call *first;
    size_t count;
} spare;

static pthread_key_t spare_key;
static pthread_once_t spare_once = PTHREAD_ONCE_INIT;

static void free_spare(void *arg)
{
    struct spare_calls *calls = arg;
    while (calls->first) {
        struct call *call = calls->first;
        calls->first = call->link.next;
        arena_free(&call->arena);
        free(call);
    }
    calls->count = 0;
}

static void make_spare_key(void)
{
    CHECK(pthread_key_create(&spare_key, free_spare) == 0);
}

struct call *call_new(void)
{
    static _Atomic uint64_t numbers;
    struct call *call = spare.first;
    if (call) {
        spare.first = call->link.next;
        spare.count--;
        struct arena arena = call->arena;
        *call = (struct call){.arena = arena};
    } else {
        call = memory_new(sizeof *call);
    }
    call->number = atomic_fetch_add_explicit(&numbers, 1, memory_order_relaxed) + 1;
    return call;
}

void call_free(struct call *call)
{
    if (call->response.file_size) close(call->response.file);
    if (!call->request_bytes) decoded_size_count_rejected(&call->arena);
    response_backlog_remove(call);
    pool_share_release(call->share);
    if (spare.count == SPARE_CALLS_MAX) {
        arena_free(&call->arena);
        free(call);
        return;
    }
    if (!spare.first) {
        pthread_once(&spare_once, make_spare_key);
        pthread_setspecific(spare_key, &spare);
    }
    arena_reset(&call->arena);
    call->link.next = spare.first;
    spare.first = call;
    spare.count++;
}

static void free_calls(struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) call_free(call);
}

static void free_notices(struct notice_chain notices)
{
    CHAIN_EACH (notice, &notices, link) {
        if (notice->call) call_free(notice->call);
        free(notice);
    }
}

/* --- api to node --- */

struct mailbox *mailbox_new(void)
{
    struct mailbox *mailbox = memory_new(sizeof *mailbox);
    mailbox->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    CHECK(mailbox->event_fd >= 0);
    CHECK(pthread_mutex_init(&mailbox->mutex, NULL) == 0);
    CHECK(pthread_mutex_init(&mailbox->view_mutex, NULL) == 0);
    mailbox->view.role = "follower";
    return mailbox;
}

void mailbox_free(struct mailbox *mailbox)
{
    CHECK(mailbox->loop_count == 0);
    free_calls(mailbox->calls);
    free_calls(mailbox->large);
    free_calls(mailbox->for_sandbox);
    free_notices(mailbox->notices);
    close(mailbox->event_fd);
    pthread_mutex_destroy(&mailbox->mutex);
    pthread_mutex_destroy(&mailbox->view_mutex);
    free(mailbox);
}

/* Written to without the lock, which the one who wakes would wait for at once. */
static void unlock_and_write(pthread_mutex_t *mutex, bool *woken, int event_fd)
{
    bool wake = !*woken;
    *woken = true;
    pthread_mutex_unlock(mutex);
    if (wake) CHECK(eventfd_write(event_fd, 1) == 0);
}

/* What is about to be written is read the next time. */
static void read_event(bool *woken, int event_fd)
{
    eventfd_t ignored;
    if (*woken && eventfd_read(event_fd, &ignored) == 0) *woken = false;
}

static void unlock_and_wake(struct mailbox *mailbox)
{
    unlock_and_write(&mailbox->mutex, &mailbox->woken, mailbox->event_fd);
}

static struct call_chain *list_for(struct mailbox *mailbox, const struct call_request *request)
{
    if (request->large) return &mailbox->large;
    bool for_sandbox = request->operation && (request->operation->flags & OPERATION_SANDBOX);
    return for_sandbox ? &mailbox->for_sandbox : &mailbox->calls;
}

void mailbox_submit(struct mailbox *mailbox, struct call_chain calls)
{
    if (!calls.first) return;
    pthread_mutex_lock(&mailbox->mutex);
    CHAIN_EACH (call, &calls, link) {
        struct call_chain *list = list_for(mailbox, &call->request);
        CHAIN_APPEND(list, call, link);
    }
    unlock_and_wake(mailbox);
}

void mailbox_notify(struct mailbox *mailbox, struct notice *notice)
{
    pthread_mutex_lock(&mailbox->mutex);
    CHAIN_APPEND(&mailbox->notices, notice, link);
    unlock_and_wake(mailbox);
}

void mailbox_wake(struct mailbox *mailbox)
{
    pthread_mutex_lock(&mailbox->mutex);
    unlock_and_wake(mailbox);
}

static bool has_barrier(struct notice_chain notices)
{
    CHAIN_EACH (notice, &notices, link)
        if (notice->kind == NOTICE_BARRIER) return true;
    return false;
}

/* Each costs a turn milliseconds, which all that it takes beside it wait for. What came during such a turn
 * goes before the next. */
static void take_large(struct mailbox *mailbox, size_t bytes)
{
    size_t taken = 0;
    bool barrier = has_barrier(mailbox->notices), others_first = mailbox->large_went && mailbox->calls.first;
    mailbox->large_went = mailbox->large.first && (barrier || (bytes && !others_first));
    if (!mailbox->large_went) return;
    CHAIN_EACH (call, &mailbox->large, link) {
        if (taken && !barrier && taken + call->request.large > bytes) break;
        taken += call->request.large;
        CHAIN_REMOVE(&mailbox->large, call, link);
        CHAIN_APPEND(&mailbox->calls, call, link);
    }
}

struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes)
{
    pthread_mutex_lock(&mailbox->mutex);
    take_large(mailbox, large_bytes);
    struct mail mail = {mailbox->calls, mailbox->notices};
    mailbox->calls = (struct call_chain){0};
    mailbox->notices = (struct notice_chain){0};
    if (!mailbox->large.first || !large_bytes) read_event(&mailbox->woken, mailbox->event_fd);
    pthread_mutex_unlock(&mailbox->mutex);
    return mail;
}

struct call_chain mailbox_take_for_sandbox(struct mailbox *mailbox)
{
    pthread_mutex_lock(&mailbox->mutex);
    struct call_chain calls = mailbox->for_sandbox;
    mailbox->for_sandbox = (struct call_chain){0};
    pthread_mutex_unlock(&mailbox->mutex);
    return calls;
}

int mailbox_descriptor(const struct mailbox *mailbox)
{
    return mailbox->event_fd;
}

void mailbox_wait(const struct mailbox *mailbox, int limit_ms)
{
    poll(&(struct pollfd){.fd = mailbox->event_fd, .events = POLLIN}, 1, limit_ms);
}

size_t mailbox_reject_all(struct mailbox *mailbox, enum outcome outcome, const char *detail)
{
    struct mail mail = mailbox_take(mailbox, SIZE_MAX);
    size_t barriers = 0;
    CHAIN_EACH (notice, &mail.notices, link) barriers += notice->kind == NOTICE_BARRIER && !notice->number;
    free_notices(mail.notices);
    CHAIN_EACH (call, &mail.calls, link) {
        call->response.outcome = outcome;
        call->response.detail = slice_text(detail);
    }
    mailbox_deliver(mail.calls);
    return barriers;
}

/* --- node to api --- */

void inbox_open(struct api_loop *loop, struct mailbox *mailbox)
{
    loop->mailbox = mailbox;
    loop->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    CHECK(loop->event_fd >= 0);
    CHECK(pthread_mutex_init(&loop->mutex, NULL) == 0);
    pthread_mutex_lock(&mailbox->mutex);
    CHECK(mailbox->loop_count < LOOPS_MAX);
    mailbox->loops[mailbox->loop_count++] = loop;
    pthread_mutex_unlock(&mailbox->mutex);
}

void inbox_close(struct api_loop *loop)
{
    struct mailbox *mailbox = loop->mailbox;
    pthread_mutex_lock(&mailbox->mutex);
    size_t at = 0;
    while (mailbox->loops[at] != loop) at++;
    mailbox->loops[at] = mailbox->loops[--mailbox->loop_count];
    pthread_mutex_unlock(&mailbox->mutex);
    free_calls(loop->calls);
    free_notices(loop->barriers);
    CHAIN_EACH (batch, &loop->batches, link) stream_batch_free(batch);
    close(loop->event_fd);
    pthread_mutex_destroy(&loop->mutex);
}

static void unlock_and_wake_loop(struct api_loop *loop)
{
    unlock_and_write(&loop->mutex, &loop->woken, loop->event_fd);
}

void inbox_wake(struct api_loop *loop)
{
    pthread_mutex_lock(&loop->mutex);
    unlock_and_wake_loop(loop);
}

static void deliver_batch(struct api_loop *loop)
{
    pthread_mutex_lock(&loop->mutex);
    CHAIN_SPLICE(&loop->calls, &loop->staged_calls, link);
    CHAIN_SPLICE(&loop->batches, &loop->staged_batches, link);
    unlock_and_wake_loop(loop);
}

void mailbox_deliver(struct call_chain calls)
{
    struct api_loop *touched = NULL;
    uint64_t now_ms = calls.first ? boottime_ms() : 0;
    CHAIN_EACH (call, &calls, link) {
        struct api_loop *loop = call->home;
        call_time_set(&call->times.returned_ms, now_ms);
        if (!loop->staged_calls.first) {
            loop->next_staged = touched;
            touched = loop;
        }
        CHAIN_APPEND(&loop->staged_calls, call, link);
    }
    for (; touched; touched = touched->next_staged) deliver_batch(touched);
}

void mailbox_post(struct batch_chain parcels)
{
    struct api_loop *touched = NULL;
    CHAIN_EACH (parcel, &parcels, link) {
        struct api_loop *loop = parcel->home;
        if (!loop->staged_batches.first) {
            loop->next_staged = touched;
            touched = loop;
        }
        CHAIN_APPEND(&loop->staged_batches, parcel, link);
    }
    for (; touched; touched = touched->next_staged) deliver_batch(touched);
}

void mailbox_ask_barrier(struct mailbox *mailbox, uint64_t number)
{
    pthread_mutex_lock(&mailbox->mutex);
    for (size_t i = 0; i < mailbox->loop_count; i++) {
        struct api_loop *loop = mailbox->loops[i];
        struct notice *notice = memory_new(sizeof *notice);
        *notice = (struct notice){.kind = NOTICE_BARRIER, .number = number};
        pthread_mutex_lock(&loop->mutex);
        CHAIN_APPEND(&loop->barriers, notice, link);
        unlock_and_wake_loop(loop);
    }
    pthread_mutex_unlock(&mailbox->mutex);
}

size_t mailbox_barrier_count(const struct mailbox *mailbox)
{
    struct mailbox *lockable = (struct mailbox *)(uintptr_t)mailbox;
    pthread_mutex_lock(&lockable->mutex);
    size_t count = mailbox->loop_count;
    pthread_mutex_unlock(&lockable->mutex);
    return count;
}

struct inbox inbox_take(struct api_loop *loop)
{
    pthread_mutex_lock(&loop->mutex);
    struct inbox inbox = {loop->calls, loop->barriers, loop->batches};
    loop->calls = (struct call_chain){0};
    loop->barriers = (struct notice_chain){0};
    loop->batches = (struct batch_chain){0};
    read_event(&loop->woken, loop->event_fd);
    pthread_mutex_unlock(&loop->mutex);
    return inbox;
}

/* --- the window --- */

void mailbox_show(struct mailbox *mailbox, const struct node_view *view)
{
    pthread_mutex_lock(&mailbox->view_mutex);
    mailbox->view = *view;
    atomic_fetch_add_explicit(&mailbox->view_version, 1, memory_order_release);
    pthread_mutex_unlock(&mailbox->view_mutex);
}

struct node_view mailbox_view(struct mailbox *mailbox)
{
    pthread_mutex_lock(&mailbox->view_mutex);
    struct node_view view = mailbox->view;
    pthread_mutex_unlock(&mailbox->view_mutex);
    return view;
}

bool mailbox_view_newer(struct mailbox *mailbox, uint64_t *version, struct node_view *view)
{
    uint64_t now = atomic_load_explicit(&mailbox->view_version, memory_order_acquire);
    if (now == *version) return false;
    *view = mailbox_view(mailbox);
    *version = now;
    return true;
}

uint64_t boottime_ms(void)
{
    return clock_ns(CLOCK_BOOTTIME) / 1000000;
}
