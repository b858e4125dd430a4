/* The four-letter words, with which monitoring asks for a page of text in place of opening a session. */
#include "api/zookeeper/port.h"

#include "base/host_port.h"
#include "coord/access/metrics_access.h"
#include "coord/primitive/znode/znode_transfer.h"

#include <inttypes.h>
#include <sys/resource.h>

/* Programs parse this, and choose their features by the first three numbers. */
#define VERSION "3.9.4-coordd-" COORDD_VERSION ", built on 1970-01-01 00:00 UTC"

struct page {
    const struct connection *connection;
    const struct node_view *view;
    const struct znode_totals *totals;
    struct buffer *out;
};

struct zk_word {
    const char *letters;
    void (*write)(const struct page *page);
    bool needs_service; /* It reports when the node does not serve clients. */
    bool lists_clients; /* It needs the same right as /metrics. */
};

static uint64_t total(enum zk_count count)
{
    return zk_counts_total(zk_thread.port->counts, zk_thread.loop->api->loop_count, count);
}

static double average_latency_ms(void)
{
    uint64_t runs = total(ZK_COUNT_RUNS);
    return runs ? (double)total(ZK_COUNT_RUN_US) / 1000 / (double)runs : 0;
}

static const char *mode_of(const struct node_view *view)
{
    if (strcmp(view->role, "leader") == 0) return view->voters > 1 ? "leader" : "standalone";
    return strcmp(view->role, "follower") == 0 ? "follower" : "observer";
}

static void write_ruok(const struct page *page)
{
    buffer_add_text(page->out, "imok");
}

static void write_isro(const struct page *page)
{
    buffer_add_text(page->out, page->view->ready ? "rw" : "null");
}

static void write_summary(const struct page *page, const char *clients)
{
    buffer_printf(
        page->out, "Zookeeper version: " VERSION "\n%sLatency min/avg/max: %" PRIu64 "/%.4f/%" PRIu64 "\n",
        clients, total(ZK_COUNT_FASTEST_US) / 1000, average_latency_ms(), total(ZK_COUNT_SLOWEST_US) / 1000);
    buffer_printf(page->out, "Received: %" PRIu64 "\nSent: %" PRIu64 "\n", total(ZK_COUNT_FRAMES),
                  total(ZK_COUNT_REPLIES) + total(ZK_COUNT_EVENTS));
    buffer_printf(page->out, "Connections: %" PRIu64 "\nOutstanding: %" PRIu64 "\n",
                  total(ZK_COUNT_CONNECTIONS), total(ZK_COUNT_OUTSTANDING));
    buffer_printf(page->out, "Zxid: 0x%" PRIx64 "\nMode: %s\nNode count: %" PRIu64 "\n", page->totals->zxid,
                  mode_of(page->view), page->totals->znodes);
}

static void write_srvr(const struct page *page)
{
    write_summary(page, "");
}

/* Health checks call this often, so only `cons` lists the clients. */
static void write_stat(const struct page *page)
{
    write_summary(page, "Clients:\n\n");
}

static void write_cons(const struct page *page)
{
    zk_roster_text(&zk_thread.port->roster, page->out);
    buffer_add_byte(page->out, '\n');
}

static void write_wchs(const struct page *page)
{
    buffer_printf(page->out, "%zu connections watching %" PRIu64 " paths\nTotal watches:%" PRIu64 "\n",
                  zk_roster_watchers(&zk_thread.port->roster).count, total(ZK_COUNT_WATCHED_PATHS),
                  total(ZK_COUNT_WATCHES));
}

static uint64_t open_files_max(void)
{
    struct rlimit files;
    return getrlimit(RLIMIT_NOFILE, &files) ? 0 : files.rlim_cur;
}

static void write_mntr(const struct page *page)
{
    enum { LEADER_ROWS = 3 };
    const struct node_view *view = page->view;
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"min_latency", total(ZK_COUNT_FASTEST_US) / 1000},
        {"max_latency", total(ZK_COUNT_SLOWEST_US) / 1000},
        {"packets_received", total(ZK_COUNT_FRAMES)},
        {"packets_sent", total(ZK_COUNT_REPLIES) + total(ZK_COUNT_EVENTS)},
        {"num_alive_connections", total(ZK_COUNT_CONNECTIONS)},
        {"outstanding_requests", total(ZK_COUNT_OUTSTANDING)},
        {"watch_count", total(ZK_COUNT_WATCHES)},
        {"znode_count", page->totals->znodes},
        {"ephemerals_count", page->totals->ephemerals},
        {"approximate_data_size", page->totals->data_bytes},
        {"global_sessions", page->totals->sessions},
        {"open_file_descriptor_count", metrics_open_files()},
        {"max_file_descriptor_count", open_files_max()},
        {"uptime", zk_now_ms() - zk_thread.port->started_ms},
        {"quorum_size", view->voters},
        {"learners", view->voters_connected - 1},
        {"followers", view->voters_connected - 1},
        {"synced_followers", view->voters_connected - 1},
    };
    size_t count = sizeof rows / sizeof *rows - (strcmp(mode_of(view), "leader") == 0 ? 0 : LEADER_ROWS);
    buffer_printf(page->out, "zk_version\t" VERSION "\nzk_server_state\t%s\nzk_avg_latency\t%.4f\n",
                  mode_of(view), average_latency_ms());
    for (size_t i = 0; i < count; i++)
        buffer_printf(page->out, "zk_%s\t%" PRIu64 "\n", rows[i].name, rows[i].value);
}

/* Returns the port of the first address with or without TLS, or -1. */
static struct slice first_port(const struct port *port, bool secure)
{
    for (struct slice rest = slice_text((const char *)port->listens.data); rest.size;) {
        struct slice address = slice_take_until(&rest, ',');
        if (slice_starts_with(address, SLICE("https://")) == secure) return host_port_parse(address).port;
    }
    return SLICE("-1");
}

static void write_conf(const struct page *page)
{
    const struct zookeeper_options *options = &zk_thread.port->options;
    const struct connection *connection = page->connection;
    struct slice plain = first_port(connection->port, false), secure = first_port(connection->port, true);
    buffer_printf(page->out, "clientPort=%.*s\nsecureClientPort=%.*s\nmaxClientCnxns=%zu\n",
                  SLICE_ARGS(plain), SLICE_ARGS(secure), connection->port->api->address_max);
    buffer_printf(page->out,
                  "tickTime=%" PRIu64 "\nminSessionTimeout=%" PRIu64 "\nmaxSessionTimeout=%" PRIu64 "\n",
                  options->timeout_min_ms / 2, options->timeout_min_ms, options->timeout_max_ms);
    buffer_printf(page->out, "serverId=%" PRIu64 "\n", page->view->member_id & INT64_MAX);
}

static void write_envi(const struct page *page)
{
    buffer_add_text(page->out, "Environment:\nzookeeper.version=" VERSION "\n");
}

static const struct zk_word words[] = {
    {"ruok", write_ruok, .needs_service = false},
    {"isro", write_isro, .needs_service = false},
    {"envi", write_envi, .needs_service = false},
    {"conf", write_conf, .needs_service = true},
    {"srvr", write_srvr, .needs_service = true},
    {"stat", write_stat, .needs_service = true},
    {"mntr", write_mntr, .needs_service = true},
    {"cons", write_cons, .needs_service = true, .lists_clients = true},
    {"wchs", write_wchs, .needs_service = true},
};

static void end_page(struct zk_client *client)
{
    client->last_reply = true;
    zk_client_end(client, ZK_END_CLIENT);
}

static void answer(struct zk_client *client, const struct znode_totals *totals)
{
    struct page page = {&client->connection, dispatcher_view(&zk_thread.loop->dispatcher), totals,
                        &client->order.output.buffer};
    if (client->word->needs_service && !(totals && page.view->ready))
        buffer_add_text(page.out, "This ZooKeeper instance is not currently serving requests\n");
    else
        client->word->write(&page);
    end_page(client);
}

static void counted(struct exchange *exchange, struct call *call)
{
    if (zk_call_succeeded(exchange, call))
        answer(CONTAINER_OF(exchange, struct zk_client, work), call->response.result);
}

static void count_failed(struct exchange *exchange, const struct problem *problem)
{
    (void)problem;
    exchange_close(exchange);
    answer(CONTAINER_OF(exchange, struct zk_client, work), NULL);
}

static void run_word(struct zk_client *client)
{
    static const struct protocol protocol = {
        .encode_response = zk_call_no_encoding, .send_response = counted, .send_error = count_failed};
    if (client->word->needs_service && dispatcher_view(&zk_thread.loop->dispatcher)->ready) {
        struct call *call = zk_call_new(operation_by_name(SLICE("znode.totals")), NULL);
        call->request.stale = true;
        zk_call_submit_own(&client->work, &protocol, call);
    } else {
        answer(client, NULL);
    }
}

static void reject_word(struct zk_client *client, struct slice letters)
{
    buffer_printf(&client->order.output.buffer, "%.*s is not executed because it is not in the whitelist.\n",
                  SLICE_ARGS(letters));
    end_page(client);
}

static void permitted(struct exchange *exchange, struct call *call)
{
    if (zk_call_succeeded(exchange, call)) run_word(CONTAINER_OF(exchange, struct zk_client, work));
}

static void denied(struct exchange *exchange, const struct problem *problem)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, work);
    exchange_close(exchange);
    if (problem->outcome == OUTCOME_UNAUTHENTICATED || problem->outcome == OUTCOME_FORBIDDEN)
        reject_word(client, slice_text(client->word->letters));
    else
        answer(client, NULL);
}

static void check_right(struct zk_client *client)
{
    static const struct protocol protocol = {
        .encode_response = zk_call_no_encoding, .send_response = permitted, .send_error = denied};
    struct request_info info = zk_call_info(client);
    struct call *call = zk_call_new(&operation_metrics_read, NULL);
    call->request.stale = true;
    zk_call_submit(&client->work, &client->connection.client, &protocol, call, &info);
}

bool zk_word_begin(struct zk_client *client, struct slice letters)
{
    for (size_t i = 0; i < letters.size; i++)
        if (letters.data[i] < 'a' || letters.data[i] > 'z') return false;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (slice_is(letters, words[i].letters)) client->word = &words[i];
    client->phase = ZK_ANSWERING_WORD;
    if (!client->word)
        reject_word(client, letters);
    else if (client->word->lists_clients &&
             client_connection_needs_check(&client->connection.client, DATA_OTHER))
        check_right(client);
    else
        run_word(client);
    return true;
}
