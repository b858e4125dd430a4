/* The HTTP edge in front of a node that does as it is told: for what a real node does too rarely or too
 * quickly.
 *
 * A thing named "now..." is granted at once, with five megabytes of text when it is "now-large"; any other
 * call is kept. Lines on standard input: "answer" grants all that is kept, "barrier N" asks for one, "ready
 * 0" and "ready 1" set what /readyz sees, "turn" tells that the node is alive, "stop" ends, "stop N" within N
 * ms. Lines on standard output: "port N", "call NAME", "gone NAME", "undelivered NAME", "barrier N after C
 * calls", "done".
 *
 * The arguments are the threads, the connection limit, the byte limit, an etcd address, and the files of a
 * certificate and its key for that address. Renewals through the etcd API are counted. That of lease 1
 * fails for lack of a leader, that of lease 3 waits for "answer", and leases 4 to 99 have their ID as their TTL
 * in seconds. Lease 100 has a TTL of 10 s, and its renewal waits too. No other lease exists. */
#include "api/api.h"
#include "api/etcd/etcd_front_end.h"
#include "api/http/http_front_end.h"
#include "api/openapi/openapi.h"
#include "api/call/boottime.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/lease/lease.h"
#include "tests/support/calls.h"
#include "tests/unit/api/api_tables.h"

#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

const struct primitive *const primitives[] = {&thing_primitive, NULL};

static struct mailbox *mailbox;
static struct node_view view = {
    .phase = NODE_RUNNING, .role = "leader", .leader = "f1", .term = 7, .ready = true};
static struct call_chain kept;
static unsigned long long calls, stop_ms = 1000;

static struct slice name_of(const struct call *call)
{
    return ((const struct thing_args *)call->request.args)->name;
}

static void say(const char *what, struct slice name)
{
    printf("%s %.*s\n", what, SLICE_ARGS(name));
}

/* Of several: the thing, held by as many as were given. */
static void grant_many(struct call *call)
{
    const struct give_many_args *args = call->request.args;
    struct thing_view *thing = arena_alloc(&call->arena, sizeof *thing);
    struct holder *holders = arena_alloc(&call->arena, args->parts.count * sizeof *holders);
    const struct part_args *parts = args->parts.items;
    for (size_t i = 0; i < args->parts.count; i++)
        holders[i] = (struct holder){.owner = parts[i].text, .token = parts[i].number};
    *thing = (struct thing_view){args->name, call->number, {holders, args->parts.count}};
    call->response.shape = &view_record;
    call->response.result = thing;
}

static struct slice much_text(struct arena *arena)
{
    enum { SIZE = 5 * 1000 * 1000 };
    char *text = arena_alloc(arena, SIZE);
    memset(text, 'x', SIZE);
    return slice_of(text, SIZE);
}

static uint64_t lease_of(const struct call *call)
{
    return ((const struct lease_id_args *)call->request.args)->id;
}

static void renew(struct call *call)
{
    uint64_t id = lease_of(call);
    struct lease_result *result = arena_alloc(&call->arena, sizeof *result);
    *result = (struct lease_result){.lease = id, .expires_in_ms = (id == 100 ? 10 : id) * 1000};
    call->response.outcome = id == 1                ? OUTCOME_NO_LEADER
                             : id >= 4 && id <= 100 ? OUTCOME_OK
                                                    : OUTCOME_LEASE_NOT_FOUND;
    call->response.result = result;
    mailbox_deliver(one_call(call));
}

static void grant(struct call *call)
{
    struct taken *taken = arena_alloc(&call->arena, sizeof *taken);
    *taken = (struct taken){name_of(call), call->number, 0x100, 30000};
    if (slice_is(taken->name, "now-large")) taken->name = much_text(&call->arena);
    call->response.outcome = OUTCOME_CREATED;
    call->response.shape = &taken_record;
    call->response.result = taken;
    call->response.revision = call->number;
    if (call->request.operation->args == &give_many_record) grant_many(call);
    mailbox_deliver(one_call(call));
}

static void take_calls(struct call_chain list)
{
    CHAIN_EACH (call, &list, link) {
        calls++;
        bool renewal = call->request.operation == operation_lease_renew;
        if (renewal ? lease_of(call) != 3 && lease_of(call) != 100
                    : slice_starts_with(name_of(call), SLICE("now"))) {
            (renewal ? renew : grant)(call);
            continue;
        }
        say("call", renewal ? SLICE("renewal") : name_of(call));
        CHAIN_APPEND(&kept, call, link);
    }
}

static void take_notices(struct notice_chain list)
{
    CHAIN_EACH (notice, &list, link) {
        if (notice->kind == NOTICE_BARRIER)
            printf("barrier %llu after %llu calls\n", (unsigned long long)notice->number, calls);
        CHAIN_EACH (call, &kept, link)
            if (notice->kind == NOTICE_GONE && call->number == notice->number) say("gone", name_of(call));
        if (notice->kind == NOTICE_UNDELIVERED) {
            say("undelivered", name_of(notice->call));
            call_free(notice->call);
        }
        free(notice);
    }
}

static void answer_kept(void)
{
    CHAIN_EACH (call, &kept, link) {
        (call->request.operation == operation_lease_renew ? renew : grant)(call);
    }
    kept = (struct call_chain){0};
}

static bool obey(const char *line)
{
    unsigned long long number = 0;
    if (sscanf(line, "barrier %llu", &number) == 1) mailbox_ask_barrier(mailbox, number);
    if (sscanf(line, "ready %llu", &number) == 1) view.ready = number;
    if (strcmp(line, "answer\n") == 0) answer_kept();
    sscanf(line, "stop %llu", &stop_ms);
    view.turn_ms = boottime_ms();
    mailbox_show(mailbox, &view);
    return strncmp(line, "stop", 4) != 0;
}

static atomic_bool stopping;

static void *turn(void *arg)
{
    while (!stopping) {
        struct pollfd watched = {.fd = mailbox_descriptor(mailbox), .events = POLLIN};
        poll(&watched, 1, 50);
        struct mail mail = mailbox_take(mailbox, SIZE_MAX);
        pthread_mutex_lock(arg);
        take_calls(mail.calls);
        take_notices(mail.notices);
        pthread_mutex_unlock(arg);
    }
    return NULL;
}

static int choose_http2(SSL *tls, const unsigned char **chosen, unsigned char *size,
                        const unsigned char *offered, unsigned offered_size, void *context)
{
    (void)tls, (void)offered, (void)offered_size, (void)context;
    *chosen = (const unsigned char *)"h2";
    *size = 2;
    return SSL_TLSEXT_ERR_OK;
}

static SSL_CTX *tls_context(const char *certificate, const char *key)
{
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    if (SSL_CTX_use_certificate_chain_file(context, certificate) != 1 ||
        SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1)
        exit(1);
    SSL_CTX_set_alpn_select_cb(context, choose_http2, NULL);
    return context;
}

int main(int argc, char **argv)
{
    char error[256], line[256];
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    setvbuf(stdout, NULL, _IOLBF, 0);
    mailbox = mailbox_new();
    resource_open(RESOURCE_WAITS, 16384);
    resource_open(RESOURCE_REQUESTS, 65536);
    SSL_CTX *tls = argc > 6 ? tls_context(argv[5], argv[6]) : NULL;
    struct api_ports ports = {{{&http_front_end, "http://127.0.0.1:0", &(struct http_options){openapi_json}},
                               {&etcd_front_end, argc > 4 ? argv[4] : NULL, NULL}}};
    struct api *api = api_start(
        &(struct api_settings){.ports = ports,
                               .tls = {.context = tls},
                               .threads = argc > 1 ? (unsigned)atoi(argv[1]) : 1,
                               .node = "f1",
                               .connections_max = argc > 2 ? (unsigned)atoi(argv[2]) : 4096,
                               .bytes_max = argc > 3 && atoll(argv[3]) ? (size_t)atoll(argv[3]) : 64 << 20,
                               .streams_max = 16384,
                               .mailbox = mailbox},
        error, sizeof error);
    SSL_CTX_free(tls);
    if (!api) {
        fprintf(stderr, "%s\n", error);
        return 1;
    }
    pthread_t thread;
    if (pthread_create(&thread, NULL, turn, &mutex)) return 1;
    obey("turn\n");
    printf("port %s\n", strrchr(api_listens(api, &http_front_end), ':') + 1);
    for (bool more = true; more && fgets(line, sizeof line, stdin);) {
        pthread_mutex_lock(&mutex);
        more = obey(line);
        pthread_mutex_unlock(&mutex);
    }
    stopping = true;
    pthread_join(thread, NULL);
    answer_kept();
    api_stop(api, stop_ms);
    mailbox_free(mailbox);
    printf("done\n");
    return 0;
}
