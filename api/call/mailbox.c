/* Two lists under two kinds of lock. The node and the api threads sleep in their event loops on eventfds; a
 * descriptor is written only when its list was empty, so a burst costs one wake-up.
 *
 * Invariants: 1. lists keep the order of arrival. 2. `woken` is true exactly while event_fd is readable, or
 * about to be. 3. A call is in one list at most. */
#include "api/call/inbox.h"

#include "api/call/boottime.h"
#include "api/metrics/node_view.h"
#include "base/check.h"
#include "base/memory.h"

#include <stdatomic.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum {
    LOOPS_MAX = 64,
    SPARE_CALLS_MAX = 256, /* per thread, each with at most 64 KiB of arena */
};

struct mailbox {
    pthread_mutex_t mutex;
    int event_fd; /* readable when something came */
    bool woken;
    struct call *calls, **calls_end;
    struct call *large, **large_end; /* apart from the others */
    bool large_went;                 /* some of them, the last time */
    struct notice *notices, **notices_end;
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
        calls->first = call->next;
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
        spare.first = call->next;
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
    if (call->file_size) close(call->file);
    response_backlog_remove(call);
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
    call->next = spare.first;
    spare.first = call;
    spare.count++;
}

static void free_calls(struct call *calls)
{
    while (calls) {
        struct call *next = calls->next;
        call_free(calls);
        calls = next;
    }
}

static void free_notices(struct notice *notices)
{
    while (notices) {
        struct notice *next = notices->next;
        if (notices->call) call_free(notices->call);
        free(notices);
        notices = next;
    }
}

static void free_parcels(struct stream_batch *parcels)
{
    while (parcels) {
        struct stream_batch *next = parcels->next;
        stream_batch_free(parcels);
        parcels = next;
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
    mailbox->calls_end = &mailbox->calls;
    mailbox->large_end = &mailbox->large;
    mailbox->notices_end = &mailbox->notices;
    mailbox->view.role = "follower";
    return mailbox;
}

void mailbox_free(struct mailbox *mailbox)
{
    CHECK(mailbox->loop_count == 0);
    free_calls(mailbox->calls);
    free_calls(mailbox->large);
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

void mailbox_submit(struct mailbox *mailbox, struct call *calls)
{
    if (!calls) return;
    pthread_mutex_lock(&mailbox->mutex);
    for (struct call *call = calls; call; call = call->next) {
        struct call ***end = call->large ? &mailbox->large_end : &mailbox->calls_end;
        **end = call;
        *end = &call->next;
    }
    *mailbox->calls_end = *mailbox->large_end = NULL;
    unlock_and_wake(mailbox);
}

void mailbox_notify(struct mailbox *mailbox, struct notice *notice)
{
    notice->next = NULL;
    pthread_mutex_lock(&mailbox->mutex);
    *mailbox->notices_end = notice;
    mailbox->notices_end = &notice->next;
    unlock_and_wake(mailbox);
}

void mailbox_wake(struct mailbox *mailbox)
{
    pthread_mutex_lock(&mailbox->mutex);
    unlock_and_wake(mailbox);
}

static bool has_barrier(const struct notice *notices)
{
    while (notices && notices->kind != NOTICE_BARRIER) notices = notices->next;
    return notices;
}

/* Each costs a turn milliseconds, which all that it takes beside it wait for. What came during such a turn
 * goes before the next. */
static void take_large(struct mailbox *mailbox, size_t bytes)
{
    struct call *first = mailbox->large, *last = first;
    bool barrier = has_barrier(mailbox->notices), others_first = mailbox->large_went && mailbox->calls;
    mailbox->large_went = first && (barrier || (bytes && !others_first));
    if (!mailbox->large_went) return;
    if (barrier) bytes = SIZE_MAX;
    for (size_t taken = first->large; last->next && taken + last->next->large <= bytes; last = last->next)
        taken += last->next->large;
    mailbox->large = last->next;
    if (!mailbox->large) mailbox->large_end = &mailbox->large;
    last->next = NULL;
    *mailbox->calls_end = first;
}

struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes)
{
    pthread_mutex_lock(&mailbox->mutex);
    take_large(mailbox, large_bytes);
    struct mail mail = {mailbox->calls, mailbox->notices};
    mailbox->calls = NULL;
    mailbox->calls_end = &mailbox->calls;
    mailbox->notices = NULL;
    mailbox->notices_end = &mailbox->notices;
    if (!mailbox->large || !large_bytes) read_event(&mailbox->woken, mailbox->event_fd);
    pthread_mutex_unlock(&mailbox->mutex);
    return mail;
}

int mailbox_descriptor(const struct mailbox *mailbox)
{
    return mailbox->event_fd;
}

/* --- node to api --- */

void inbox_open(struct api_loop *loop, struct mailbox *mailbox)
{
    loop->mailbox = mailbox;
    loop->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    CHECK(loop->event_fd >= 0);
    CHECK(pthread_mutex_init(&loop->mutex, NULL) == 0);
    loop->calls_end = &loop->calls;
    loop->barriers_end = &loop->barriers;
    loop->staged_calls_end = &loop->staged_calls;
    loop->batches_end = &loop->batches;
    loop->staged_batches_end = &loop->staged_batches;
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
    free_parcels(loop->batches);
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
    *loop->calls_end = loop->staged_calls;
    loop->calls_end = loop->staged_calls_end;
    unlock_and_wake_loop(loop);
    loop->staged_calls = NULL;
    loop->staged_calls_end = &loop->staged_calls;
}

void mailbox_deliver(struct call *calls)
{
    struct api_loop *touched = NULL;
    for (struct call *call = calls, *next; call; call = next) {
        next = call->next;
        struct api_loop *loop = call->home;
        if (!loop->staged_calls) {
            loop->next_staged = touched;
            touched = loop;
        }
        call->next = NULL;
        *loop->staged_calls_end = call;
        loop->staged_calls_end = &call->next;
    }
    for (; touched; touched = touched->next_staged) deliver_batch(touched);
}

static void post_batch(struct api_loop *loop)
{
    pthread_mutex_lock(&loop->mutex);
    *loop->batches_end = loop->staged_batches;
    loop->batches_end = loop->staged_batches_end;
    unlock_and_wake_loop(loop);
    loop->staged_batches = NULL;
    loop->staged_batches_end = &loop->staged_batches;
}

void mailbox_post(struct stream_batch *parcels)
{
    struct api_loop *touched = NULL;
    for (struct stream_batch *parcel = parcels, *next; parcel; parcel = next) {
        next = parcel->next;
        struct api_loop *loop = parcel->home;
        if (!loop->staged_batches) {
            loop->next_staged = touched;
            touched = loop;
        }
        parcel->next = NULL;
        *loop->staged_batches_end = parcel;
        loop->staged_batches_end = &parcel->next;
    }
    for (; touched; touched = touched->next_staged) post_batch(touched);
}

void mailbox_ask_barrier(struct mailbox *mailbox, uint64_t number)
{
    pthread_mutex_lock(&mailbox->mutex);
    for (size_t i = 0; i < mailbox->loop_count; i++) {
        struct api_loop *loop = mailbox->loops[i];
        struct notice *notice = memory_new(sizeof *notice);
        *notice = (struct notice){.kind = NOTICE_BARRIER, .number = number};
        pthread_mutex_lock(&loop->mutex);
        *loop->barriers_end = notice;
        loop->barriers_end = &notice->next;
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
    loop->calls = NULL;
    loop->calls_end = &loop->calls;
    loop->barriers = NULL;
    loop->barriers_end = &loop->barriers;
    loop->batches = NULL;
    loop->batches_end = &loop->batches;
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
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}
