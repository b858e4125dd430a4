/* Starts and stops the API threads, and runs their event loops. */
#include "api/http/http.h"

#include "api/call/boottime.h"
#include "base/check.h"
#include "base/memory.h"
#include "base/memory_share.h"
#include "coord/primitive/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum {
    EVENTS_PER_PASS = 256, /* This limit is compiled into h2o's loop. */
    DRAIN_PASS_MS = 10,
    DRAIN_FORCED_MS = 200,
};

const struct node_view *loop_view(struct loop *loop)
{
    const struct node_view *view = dispatcher_view(&loop->dispatcher);
    if (loop->view_version != loop->dispatcher.view_version) {
        loop->view_version = loop->dispatcher.view_version;
        loop->leader_size = strnlen(view->leader, sizeof loop->leader);
        memcpy(loop->leader, view->leader, loop->leader_size);
        int size = snprintf(loop->term, sizeof loop->term, "%llu", (unsigned long long)view->term);
        loop->term_size = (size_t)size;
    }
    return view;
}

/* --- wake-ups and timers --- */

static void on_wake(h2o_socket_t *socket, const char *error)
{
    struct loop *loop = socket->data;
    (void)error;
    dispatcher_receive(&loop->dispatcher);
}

static void on_alarm(h2o_socket_t *socket, const char *error)
{
    struct loop *loop = socket->data;
    uint64_t times;
    (void)error;
    if (read(loop->timer_fd, &times, sizeof times) < 0 && errno != EAGAIN && errno != EINTR)
        fatal("timerfd: %s", strerror(errno));
    loop->alarm_ms = 0;
    dispatcher_expire(&loop->dispatcher, loop_now_ms(loop));
    if (loop->accept_again_ms && loop->accept_again_ms <= loop_now_ms(loop)) {
        loop->accept_again_ms = 0;
        accept_start(loop);
    }
    secure_expire(loop);
    flight_expire(loop);
    file_expire(loop);
    refuse_send_delayed(loop, loop_now_ms(loop));
}

static h2o_socket_t *add_descriptor(struct loop *loop, int fd, h2o_socket_cb callback)
{
    h2o_socket_t *socket = h2o_evloop_socket_create(loop->evloop, fd, H2O_SOCKET_FLAG_DONT_READ);
    socket->data = loop;
    h2o_socket_read_start(socket, callback);
    return socket;
}

/* --- one pass of the event loop --- */

/* The timer is only ever moved to an earlier time. If it fires too early, nothing is due and it is set
 * again. This takes a system call every few seconds rather than one for each call. */
static void set_alarm(struct loop *loop)
{
    const struct heap *const heaps[] = {&loop->timeouts, &loop->backup_pauses, &loop->delayed_errors,
                                        &loop->certificates, NULL};
    uint64_t at_ms = dispatcher_deadline_ms(&loop->dispatcher);
    /* RPCs that have work now need no alarm, because the next pass does not wait. */
    uint64_t rpcs_ms = loop->rpcs ? rpc_host_deadline_ms(loop->rpcs) : 0;
    if (rpcs_ms && rpcs_ms < at_ms) at_ms = rpcs_ms;
    if (loop->accept_again_ms && loop->accept_again_ms < at_ms) at_ms = loop->accept_again_ms;
    for (size_t i = 0; heaps[i]; i++) {
        const struct timer *first = heap_first(heaps[i]);
        if (first && first->at_ms < at_ms) at_ms = first->at_ms;
    }
    if (at_ms == UINT64_MAX || (loop->alarm_ms && loop->alarm_ms <= at_ms)) return;
    loop->alarm_ms = at_ms ? at_ms : 1;
    struct itimerspec at = {
        .it_value = {(time_t)(loop->alarm_ms / 1000), (long)(loop->alarm_ms % 1000) * 1000000}};
    if (timerfd_settime(loop->timer_fd, TFD_TIMER_ABSTIME, &at, NULL)) fatal("timerfd: %s", strerror(errno));
}

/* One pass reads at most EVENTS_PER_PASS sockets, starting with those that have waited longest. A connection
 * that is accepted in one pass is read in the next. */
static size_t passes_to_read_all(const struct loop *loop)
{
    return 2 + loop->dispatcher.connection_count / EVENTS_PER_PASS;
}

static void pass(struct loop *loop, int32_t wait_ms)
{
    loop->freed_bytes = loop->metrics_bytes = 0;
    wait_ms = secure_wait_ms(loop, wait_ms);
    /* This may write a response, so it must precede the h2o loop, which completes the write. */
    bool busy = dispatcher_begin_pass(&loop->dispatcher);
    busy |= gateway_proceed(loop);
    busy |= loop->rpcs && (!rpc_host_deadline_ms(loop->rpcs) || !LIST_EMPTY(&loop->grpc_writers));
    if (h2o_evloop_run(loop->evloop, busy ? 0 : wait_ms) && errno != EINTR)
        fatal("event loop: %s", strerror(errno));
    secure_proceed(loop);
    if (loop->rpcs) etcd_end_pass(loop);
    dispatcher_end_pass(&loop->dispatcher, passes_to_read_all(loop));
    set_alarm(loop);
    stats_tick(loop->api->pages.stats, loop_now_ms(loop));
}

/* --- the life of a thread --- */

static void open_loop(struct loop *loop)
{
    struct api *api = loop->api;
    dispatcher_open(&loop->dispatcher, &api->shared, loop->metrics);
    if (*api_etcd_url(api)) loop->rpcs = rpc_host_new(&loop->dispatcher);
    loop->evloop = h2o_evloop_create();
    h2o_context_init(&loop->context, loop->evloop, &api->config);
    loop->config = api->config;
    loop->context.globalconf = &loop->config;
    loop->accept = (h2o_accept_ctx_t){.ctx = &loop->context, .hosts = api->config.hosts};
    loop->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
    loop->hangup_epoll = epoll_create1(EPOLL_CLOEXEC);
    CHECK(loop->timer_fd >= 0 && loop->hangup_epoll >= 0);
    loop->wake =
        add_descriptor(loop, fcntl(dispatcher_descriptor(&loop->dispatcher), F_DUPFD_CLOEXEC, 0), on_wake);
    loop->alarm = add_descriptor(loop, loop->timer_fd, on_alarm);
    loop->hangups = add_descriptor(loop, loop->hangup_epoll, on_hangups);
    loop->term_size = (size_t)snprintf(loop->term, sizeof loop->term, "%llu",
                                       (unsigned long long)loop->dispatcher.view.term);
    accept_start(loop);
}

/* Writes the remaining responses and rejects the requests that are still arriving. Connections that are
 * still open at the deadline are shut down. */
static void drain(struct loop *loop)
{
    uint64_t until_ms = atomic_load(&loop->api->stop_ms);
    loop->context.shutdown_requested = 1; /* h2o's function for this would also start a timer for HTTP/2. */
    accept_stop(loop);
    dispatcher_drain(&loop->dispatcher);
    if (loop->rpcs) rpc_host_drain(loop->rpcs);
    refuse_send_delayed(loop, UINT64_MAX);
    while (loop->connection_count && boottime_ms() < until_ms) {
        connections_shut_idle(loop);
        pass(loop, DRAIN_PASS_MS);
    }
    if (!loop->connection_count) return;
    connections_shut(loop);
    until_ms += DRAIN_FORCED_MS;
    while (loop->connection_count && boottime_ms() < until_ms) pass(loop, DRAIN_PASS_MS);
}

static void close_loop(struct loop *loop)
{
    h2o_socket_close(loop->wake);
    h2o_socket_close(loop->alarm);
    h2o_socket_close(loop->hangups);
    if (!loop->connection_count) { /* h2o would abort otherwise, and the process exits soon anyway. */
        h2o_multithread_queue_t *queue = loop->context.queue;
        h2o_context_dispose(&loop->context);
        h2o_evloop_destroy(loop->evloop);
        free(queue);
        if (loop->rpcs) rpc_host_free(loop->rpcs);
    }
    heap_free(&loop->timeouts);
    heap_free(&loop->handshakes);
    heap_free(&loop->certificates);
    heap_free(&loop->backup_pauses);
    heap_free(&loop->delayed_errors);
    buffer_free(&loop->scratch);
}

void api_free_thread_caches(void)
{
    enum { PAGES_KEPT = 16 };
    h2o_mem_recycle_t *buffers = &h2o_socket_buffer_prototype.allocator;
    while (buffers->cnt) free(h2o_mem_alloc_recycle(buffers, 1));
    for (int i = 0; i < PAGES_KEPT; i++) {
        h2o_mem_pool_t pool;
        h2o_mem_init_pool(&pool);
        h2o_mem_alloc_pool(&pool, 1);
        free(pool.chunks);
    }
}

static void *run(void *arg)
{
    struct loop *loop = arg;
    prctl(PR_SET_NAME, "api");
    open_loop(loop);
    pthread_barrier_wait(&loop->api->started);
    while (!atomic_load_explicit(&loop->api->stop_ms, memory_order_relaxed)) pass(loop, STATS_TICK_MS);
    drain(loop);
    close_loop(loop);
    api_free_thread_caches();
    return NULL;
}

/* --- start and stop --- */

static void configure(struct api *api)
{
    h2o_config_init(&api->config);
    /* http_send.c adds the Server header, because h2o would use printf for it. */
    api->config.server_name = h2o_iovec_init(H2O_STRLIT(""));
    api->config.max_request_entity_size = HTTP_ENTITY_MAX;
    api->config.http1.upgrade_to_http2 = 0;
    api->host = h2o_config_register_host(&api->config, h2o_iovec_init(H2O_STRLIT("default")), 65535);
    h2o_pathconf_t *path = h2o_config_register_path(api->host, "/", 0);
    h2o_create_handler(path, sizeof(h2o_handler_t))->on_req = on_request;
    h2o_create_handler(&api->host->fallback_path, sizeof(h2o_handler_t))->on_req = on_request;
    send_register_filter(&api->host->fallback_path);
}

static void free_api(struct api *api)
{
    stats_free(api->pages.stats);
    for (unsigned i = 0; i < api->loop_count; i++) metrics_free(api->metrics[i]);
    free(api->metrics);
    free(api->loops);
    routes_free(api->routes);
    buffer_free(&api->openapi);
    origin_check_free(api->origin_check);
    if (api->etcd_origin_check) origin_check_free(api->etcd_origin_check);
    admin_free(api->shared.admin);
    capacity_free(api->shared.capacity);
    buffer_free(&api->listens);
    buffer_free(&api->etcd_listens);
    buffer_free(&api->etcd_url);
    quota_free(api->shared.quota);
    SSL_CTX_free(api->tls);
    pthread_mutex_destroy(&api->tls_mutex);
    free(api->node);
    free(api);
}

/* Returns how many of the wanted connections the file limit allows, after raising that limit as far as
 * needed and permitted. Some descriptors are reserved for spare connections and other files, because the
 * loop would spin if accept() found none. */
static size_t allowed_connections(size_t wanted)
{
    enum { RESERVED = 64 + HTTP_SPARES_MAX };
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit)) return wanted;
    if (limit.rlim_cur < wanted + RESERVED && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = wanted + RESERVED < limit.rlim_max ? wanted + RESERVED : limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit) || getrlimit(RLIMIT_NOFILE, &limit)) return 1;
    }
    if (limit.rlim_cur >= wanted + RESERVED) return wanted;
    return limit.rlim_cur > (rlim_t)2 * RESERVED ? limit.rlim_cur - RESERVED : limit.rlim_cur / 2;
}

/* Returns the routes of the state machine's operations, and the route for backups. */
static struct routes *all_routes(void)
{
    size_t count = 0;
    while (primitives[count]) count++;
    const struct primitive **all = memory_new((count + 2) * sizeof(struct primitive *));
    memcpy(all, primitives, count * sizeof(struct primitive *));
    all[count] = &backup_primitive;
    struct routes *routes = routes_new(all);
    free(all);
    return routes;
}

static void make_loop(struct api *api, struct loop *loop)
{
    loop->metrics = metrics_new();
    loop->api = api;
    loop->spares_max = HTTP_SPARES_MAX / api->loop_count;
    if (loop->spares_max < 2) loop->spares_max = 2;
}

static void notify_admins(struct api *api)
{
    struct notice *notice = memory_new(sizeof *notice);
    notice->kind = NOTICE_ADMIN;
    notice->admins = admin_ids(api->shared.admin);
    mailbox_notify(api->shared.mailbox, notice);
}

static struct api *make_api(const struct api_settings *settings)
{
    struct api *api = memory_new(sizeof *api);
    api->shared.mailbox = settings->mailbox;
    api->node = h2o_strdup(NULL, settings->node, SIZE_MAX).base;
    api->node_size = strlen(api->node);
    api->origin_check = origin_check_new(settings->listen, settings->node, settings->hosts);
    api->shared.admin = admin_new();
    admin_set(api->shared.admin, settings->admin);
    if (admin_ids(api->shared.admin).size) notify_admins(api);
    api->routes = all_routes();
    openapi_json(api->routes, &api->openapi);
    api->loop_count = settings->threads ? settings->threads : 1;
    api->shared.threads = api->loop_count;
    api->shared.streams_max = settings->streams_max;
    api->loops = memory_new(api->loop_count * sizeof *api->loops);
    api->metrics = memory_new(api->loop_count * sizeof(struct metrics *));
    size_t wanted = settings->connections_max, possible = allowed_connections(wanted + wanted / 8);
    size_t bytes_max = settings->bytes_max ? settings->bytes_max : HTTP_BYTES_MAX;
    api->connections_max = possible < wanted ? possible : wanted;
    api->address_max = settings->address_max;
    api->idle_ms = settings->idle_ms ? settings->idle_ms : HTTP_IDLE_MS;
    api->shared.capacity =
        capacity_new(&(struct capacity_limits){.connections = api->connections_max,
                                               .others = possible - api->connections_max,
                                               .address = api->address_max,
                                               .bytes = bytes_max,
                                               .connection_bytes = memory_share(MEMORY_CONNECTIONS),
                                               .overhead_bytes = memory_share(MEMORY_CLIENTS)});
    api->shared.quota = quota_new(&settings->client);
    for (unsigned i = 0; i < api->loop_count; i++) {
        make_loop(api, &api->loops[i]);
        api->metrics[i] = api->loops[i].metrics;
    }
    metric_set(&api->metrics[0]->connections_max, api->connections_max);
    metric_set(&api->metrics[0]->bytes_in_flight_max, bytes_max);
    CHECK(pthread_mutex_init(&api->tls_mutex, NULL) == 0);
    api_secure(api, settings->tls);
    api->pages = (struct pages){api->node,
                                api->routes,
                                buffer_slice(&api->openapi),
                                api->metrics,
                                api->loop_count,
                                stats_new(api->metrics, api->loop_count, boottime_ms()),
                                !settings->without_console};
    return api;
}

/* MemberList sends clients to the advertised URL, so the gateway accepts that host too. */
static struct origin_check *etcd_origin_check(const struct api *api, const struct api_settings *settings)
{
    struct buffer addresses = {0};
    buffer_printf(&addresses, "%s,%s%c", api_etcd_listens(api), api_etcd_url(api), 0);
    struct origin_check *check =
        origin_check_new((const char *)addresses.data, settings->node, settings->hosts);
    buffer_free(&addresses);
    return check;
}

struct api *api_start(const struct api_settings *settings, char *error, size_t error_size)
{
    struct api *api = make_api(settings);
    if (!listen_all(api, settings, error, error_size)) {
        free_api(api);
        return NULL;
    }
    if (settings->etcd_listen) api->etcd_origin_check = etcd_origin_check(api, settings);
    configure(api);
    CHECK(pthread_barrier_init(&api->started, NULL, api->loop_count + 1) == 0);
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all,
                    &before); /* The threads inherit the mask and get no signals, not even SIGPIPE. */
    for (unsigned i = 0; i < api->loop_count; i++)
        CHECK(pthread_create(&api->loops[i].thread, NULL, run, &api->loops[i]) == 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_barrier_wait(&api->started);
    return api;
}

unsigned api_port(const struct api *api)
{
    return api->port;
}

const char *api_listens(const struct api *api)
{
    return (const char *)api->listens.data;
}

const char *api_etcd_listens(const struct api *api)
{
    return (const char *)api->etcd_listens.data;
}

const char *api_etcd_url(const struct api *api)
{
    return (const char *)api->etcd_url.data;
}

size_t api_connections_max(const struct api *api)
{
    return api->connections_max;
}

void api_limit(struct api *api, const struct quota_limits *client)
{
    quota_set(api->shared.quota, client);
}

uint64_t api_refused(const struct api *api, enum metrics_refusal refusal)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < api->loop_count; i++) sum += atomic_load(&api->metrics[i]->refused[refusal]);
    return sum;
}

const char *api_most_rejected_address(struct api *api, char text[CAPACITY_ADDRESS_TEXT])
{
    uint64_t client = quota_most_rejected(api->shared.quota);
    return client ? capacity_address_text(client, text) : "none";
}

void api_admin(struct api *api, const struct slice tokens[ADMIN_TOKENS_MAX])
{
    admin_set(api->shared.admin, tokens);
    notify_admins(api);
}

struct api_tls_trouble api_tls_trouble(struct api *api)
{
    struct api_tls_trouble trouble = {0};
    for (unsigned i = 0; i < api->loop_count; i++) {
        const struct metrics *metrics = api->metrics[i];
        trouble.failed += atomic_load(&metrics->handshakes_failed);
        trouble.wrong_tls += atomic_load(&metrics->wrong_tls);
        trouble.wrong_plain += atomic_load(&metrics->wrong_plain);
    }
    pthread_mutex_lock(&api->tls_mutex);
    memcpy(trouble.why, api->tls_failure, sizeof trouble.why);
    pthread_mutex_unlock(&api->tls_mutex);
    return trouble;
}

void api_tick(struct api *api)
{
    if (capacity_should_trim(api->shared.capacity)) malloc_trim(0);
}

void api_stop(struct api *api, uint64_t limit_ms)
{
    atomic_store(&api->stop_ms, boottime_ms() + limit_ms);
    for (unsigned i = 0; i < api->loop_count; i++) dispatcher_wake(&api->loops[i].dispatcher);
    size_t left = 0;
    for (unsigned i = 0; i < api->loop_count; i++) {
        pthread_join(api->loops[i].thread, NULL);
        dispatcher_close(&api->loops[i].dispatcher); /* This must follow the wake-up above. */
        left += api->loops[i].connection_count;
    }
    pthread_barrier_destroy(&api->started);
    listen_remove_files(api);
    if (left) return; /* h2o still has pointers into `api`. */
    h2o_config_dispose(&api->config);
    free_api(api);
}
