/* A closed-loop load generator: each client has one thing under way. One thread, epoll, kept-open
 * connections.
 *
 * bench_load PORT[,PORT]... [SYSTEM:]WORKLOAD CLIENTS[@RATE] SECONDS [PID|- [BYTES [KEYS [FROM]]]]
 *   pairs      acquire and release, a lock of its own for each client
 *   contended  the same, all on one lock, waiting in its queue
 *   leased     the same, with one lease for each client (etcd and ZooKeeper always work that way)
 *   puts       writes BYTES (100) to one of KEYS keys at random, or to a key of its own
 *   gets       reads them
 *   unsynced   the same, without a sync before each read from ZooKeeper
 * and of coordd alone
 *   renew      acquire once, then renew
 *   count      adds to a counter of its own for each client
 *   limit      takes from a rate limit of its own for each client
 *   hello      GET /
 *   refused    what is refused: wrong tokens, bad JSON, unknown paths, heads that are too large
 *   txns       overwrites 100 of KEYS (1,600) keys in each transaction
 *   batches    does the same with POST /v1/batch
 *   fill       writes keys FROM (0) to KEYS of BYTES, 100 in a transaction, and ends
 *   hold       takes KEYS locks for 10 minutes, and ends
 * SYSTEM: coordd (if none is named), etcd (its JSON gateway), grpc (of etcd), zookeeper.
 * With @RATE, that many requests are due per second, whatever the responses do. Any idle client sends the next
 * one, and its latency counts from when it was due. This is meant for puts and gets.
 * Clients are dealt out to the ports in turn. Prints what was done a second, percentiles in microseconds, the
 * CPU time of the process PID for each, and the percentiles of the acquires among them. */
#include "load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

static const struct workload {
    const char *name;
    enum act first, then;
    bool alternates, contended;
} workloads[] = {
    {"pairs", ACQUIRE, RELEASE, true, false}, {"contended", ACQUIRE, RELEASE, true, true},
    {"leased", ACQUIRE, RELEASE, true, true}, {"puts", PUT, PUT, false, false},
    {"gets", PUT, GET, false, false},         {"renew", ACQUIRE, RENEW, false, false},
    {"count", COUNT, COUNT, false, false},    {"limit", LIMIT, LIMIT, false, false},
    {"hello", HELLO, HELLO, false, false},    {"refused", REFUSED, REFUSED, false, false},
    {"fill", FILL, FILL, false, false},       {"hold", HOLD, HOLD, false, false},
    {"txns", TXN, TXN, false, false},         {"batches", BATCH, BATCH, false, false},
    {"unsynced", PUT, GET, false, false},
};

static const struct workload *workload;
static const struct peer *peer = &peer_coordd;
static struct times all_times, acquire_times;
static unsigned long long errors;
static bool draining;
static int drained; /* clients that ask no more */
static long keys, filled;
char *value;
size_t value_size = 100;

long key_number(const struct client *client)
{
    enum { STRIDE = 7919, BATCH_KEYS = 1600 };
    if (client->act >= FILL) return filled++;
    if (client->act >= TXN) return filled++ * STRIDE % (keys ? keys : BATCH_KEYS);
    return keys && workload->first == PUT ? random() % keys : client->connection.number;
}

static bool ends(const struct client *client)
{
    return workload->first >= FILL ? filled >= keys : draining && client->act != ACQUIRE;
}

static void question(struct client *client)
{
    client->connection.sent_us = now_us();
    client->failed = false;
    peer->ask(client);
}

static void readable(void *which)
{
    struct client *client = which;
    double since = client->connection.sent_us;
    if (!peer->take(client)) return;
    double us = now_us() - since;
    times_add(&all_times, us);
    if (client->act == ACQUIRE) times_add(&acquire_times, us);
    if (client->failed && errors++ == 0) fprintf(stderr, "%.2000s\n", client->connection.answer);
    if (ends(client)) {
        drained++;
        return;
    }
    client->act = workload->alternates && client->act == workload->then ? workload->first : workload->then;
    question(client);
}

/* --- a fixed arrival rate --- */

static struct {
    struct client *clients;
    int count, timer, sent, done, total;
    double start_us, interval_us;
} arrivals;

static void send_due(void)
{
    for (struct client *client = arrivals.clients; client < arrivals.clients + arrivals.count; client++) {
        if (client->due_us > 0) continue;
        double due_us = arrivals.start_us + (arrivals.sent + 1) * arrivals.interval_us;
        if (arrivals.sent == arrivals.total || due_us > now_us()) return;
        arrivals.sent++;
        client->due_us = due_us;
        question(client);
    }
}

/* `which` is NULL for the timer. */
static void readable_at_rate(void *which)
{
    struct client *client = which;
    uint64_t ticks;
    if (!client && read(arrivals.timer, &ticks, sizeof ticks) < 0) fail("timer");
    if (client && peer->take(client) && client->due_us > 0) {
        times_add(&all_times, now_us() - client->due_us);
        errors += client->failed;
        client->due_us = 0;
        client->act = workload->then;
        arrivals.done++;
    }
    send_due();
}

/* Requests that have no response 10 s after the end count as errors. */
static void run_at_rate(struct client *all, int count, int epoll, long rate, double seconds)
{
    if (rate < 2 || rate > 1000000) fputs("RATE must be from 2 to 1000000\n", stderr), exit(2);
    struct timespec interval = {.tv_nsec = 1000000000 / rate};
    arrivals.clients = all;
    arrivals.count = count;
    arrivals.total = (int)((double)rate * seconds);
    arrivals.timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    arrivals.interval_us = (double)interval.tv_nsec / 1e3;
    arrivals.start_us = now_us();
    if (timerfd_settime(arrivals.timer, 0, &(struct itimerspec){interval, interval}, NULL) ||
        epoll_ctl(epoll, EPOLL_CTL_ADD, arrivals.timer, &(struct epoll_event){.events = EPOLLIN}))
        fail("timer");
    loop_serve(epoll, arrivals.start_us + (seconds + 10) * 1e6, &arrivals.done, arrivals.total,
               readable_at_rate);
    errors += (unsigned)(arrivals.total - arrivals.done);
    close(arrivals.timer);
}

static void run_closed_loop(struct client *all, int count, int epoll, double seconds)
{
    bool fills = workload->first >= FILL;
    double end_us = now_us() + seconds * 1e6;
    for (int i = 0; i < count; i++) question(&all[i]);
    loop_serve(epoll, end_us, fills ? &drained : &(int){0}, count, readable);
}

/* --- arguments and results --- */

static bool choose(const char *name)
{
    static const struct peer *const peers[] = {&peer_coordd, &peer_etcd, &peer_grpc, &peer_zookeeper, NULL};
    const char *colon = strchr(name, ':'), *work = colon ? colon + 1 : name;
    if (colon) peer = NULL;
    for (const struct peer *const *each = peers; colon && *each; each++)
        if (strncmp(name, (*each)->name, (size_t)(colon - name)) == 0 && !(*each)->name[colon - name])
            peer = *each;
    for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++)
        if (strcmp(workloads[i].name, work) == 0) workload = &workloads[i];
    return peer && workload && (peer == &peer_coordd || workload->then <= GET);
}

static void print(const char *name, int count, double seconds, double cpu)
{
    const struct times *t = &all_times, *a = &acquire_times;
    printf(
        "%s %d: %.0f requests/s, p50 %u p95 %u p99 %u max %u us, %.1f us CPU, acquire p50 %u p99 %u us, %llu "
        "errors, p99.9 %u us\n",
        name, count, (double)t->count / seconds, times_percentile(t, 0.5), times_percentile(t, 0.95),
        times_percentile(t, 0.99), times_percentile(t, 1), cpu / (double)(t->count ? t->count : 1),
        times_percentile(a, 0.5), times_percentile(a, 0.99), errors, times_percentile(t, 0.999));
}

/* What the arguments say of clients, values and keys; the clients. */
static struct client *prepare(int argc, char **argv, int *count)
{
    *count = (int)strtol(argv[3], NULL, 10);
    if (argc > 6) value_size = strtoul(argv[6], NULL, 10);
    if (argc > 7) keys = strtol(argv[7], NULL, 10);
    if (argc > 8) filled = strtol(argv[8], NULL, 10);
    if (*count < 1 || *count > 20000) fputs("1 to 20000 clients\n", stderr), exit(2);
    struct client *all = calloc((size_t)*count, sizeof *all);
    value = malloc(value_size + 1);
    if (!all || !value) fail("malloc");
    memset(value, 'x', value_size);
    value[value_size] = 0;
    times_make(&all_times);
    times_make(&acquire_times);
    return all;
}

int main(int argc, char **argv)
{
    if (argc < 5 || !choose(argv[2]))
        return fputs("usage: bench_load PORT[,PORT]... [SYSTEM:]WORKLOAD CLIENTS[@RATE] SECONDS "
                     "[PID|- [BYTES [KEYS [FROM]]]]\n",
                     stderr),
               2;
    int count, epoll = epoll_create1(EPOLL_CLOEXEC);
    struct client *all = prepare(argc, argv, &count);
    const char *port = argv[1], *pid = argc > 5 ? argv[5] : "-";
    for (int i = 0; i < count; i++) {
        all[i].connection.number = i;
        all[i].act = workload->first;
        all[i].lock = workload->contended ? 0 : i;
        all[i].waits = workload->contended;
        all[i].has_lease = strcmp(workload->name, "leased") == 0;
        all[i].skips_sync = strcmp(workload->name, "unsynced") == 0;
        peer->open(&all[i], (int)strtol(port, NULL, 10), epoll);
        port = strchr(port, ',') ? strchr(port, ',') + 1 : argv[1];
    }
    double cpu = cpu_us(pid), start = now_us();
    const char *rate = strchr(argv[3], '@');
    if (rate)
        run_at_rate(all, count, epoll, strtol(rate + 1, NULL, 10), strtod(argv[4], NULL));
    else
        run_closed_loop(all, count, epoll, strtod(argv[4], NULL));
    print(argv[2], count, (now_us() - start) / 1e6, cpu_us(pid) - cpu);
    /* Who hangs up while it waits leaves work behind for the next round: etcd 3.4 then stalls other locks. */
    draining = workload->alternates && !rate;
    if (draining) loop_serve(epoll, now_us() + 5e6, &drained, count, readable);
    free(all);
    return errors != 0;
}
