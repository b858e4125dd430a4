/* See znode_users.h. judges/judge_znodes.c checks what their requests do. */
#include "tests/sim/clients/znode_users.h"

#include "coord/primitive/znode/znode_transfer.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/clients/script.h"

enum { USERS = 2, SEEDS_PER_RUN = 7, FIRST_SEED = 3 };

static struct user {
    struct connection connection;
    struct znode_connected session;
    struct sim_node *node; /* The node of its connection; NULL if it must connect. */
    uint64_t node_session, former_connection, zxid, next_ms, import;
    bool must_import;
} users[USERS];

static struct znode_acl open_acl = {
    ZNODE_MAY_ALL, {(const uint8_t *)"world", 5}, {(const uint8_t *)"anyone", 6}};

static struct call *call_with(const char *operation, const void *args)
{
    struct call *call = call_new();
    call->request.operation = operation_by_name(slice_text(operation));
    call->request.args = record_copy(call->request.operation->args, args, &call->arena, NULL, NULL);
    return call;
}

static struct znode_request draw_request(uint64_t verb)
{
    static const char *const paths[] = {"/a", "/b", "/a/a", "/a/b", "/a-", "/a/a/a"};
    struct znode_request request = {.verb = verb, .acl = {&open_acl, 1}};
    request.path = slice_text(paths[draw(sizeof paths / sizeof *paths)]);
    request.data = slice_of("0123456789", draw(10));
    request.version = draw(3) ? -1 : (int64_t)draw(2);
    request.mode = draw(ZNODE_TTL_SEQUENTIAL + 1);
    if (request.mode >= ZNODE_TTL) request.ttl_ms = 1 + draw(4000);
    return request;
}

static struct znode_request draw_write(void)
{
    static const uint64_t verbs[] = {ZNODE_CREATE, ZNODE_CREATE, ZNODE_DELETE, ZNODE_SET_DATA, ZNODE_CHECK};
    return draw_request(verbs[draw(sizeof verbs / sizeof *verbs)]);
}

/* A request of the former connection stands for one that was delayed. */
static struct call *session_call(const struct user *user)
{
    struct znode_request requests[3], parts[2];
    struct znode_call args = {.session = user->session.session,
                              .connection = draw(30) ? user->session.connection : user->former_connection};
    if (draw(4) == 0) return call_with("znode.renew", &args);
    bool reads = draw(4) == 0, grows = false;
    args.requests = (struct list){requests, 1 + draw(3)};
    for (size_t i = 0; i < 2; i++) parts[i] = draw_write();
    for (size_t i = 0; i < args.requests.count; i++) {
        requests[i] =
            reads ? draw_request(ZNODE_EXISTS + draw(ZNODE_MULTI_READ - ZNODE_EXISTS)) : draw_write();
        if (!reads && draw(4) == 0)
            requests[i] =
                (struct znode_request){.verb = draw(20) ? ZNODE_MULTI : ZNODE_CLOSE, .parts = {parts, 2}};
        grows |= znode_request_grows(&requests[i]);
    }
    const char *write = grows ? "znode.write" : "znode.release";
    struct call *call = call_with(reads ? "znode.read" : write, &args);
    call->request.stale = reads && draw(2);
    return call;
}

static struct call *import_call(const struct user *user)
{
    if (!user->import) return make_call("znode.import_begin", "");
    if (draw(2))
        return call_of("znode.import_finish", "id=%llu zxid=4294967296", (unsigned long long)user->import);
    struct call *call = call_new();
    const struct operation *add = call->request.operation = operation_by_name(SLICE("znode.import_add"));
    struct setting setting = {
        .record = add->args, .data = arena_alloc(&call->arena, add->args->size), .arena = &call->arena};
    struct znode_copy *copy = setting_record(&setting, record_field(add->args, SLICE("znodes")));
    *copy = (struct znode_copy){.path = SLICE("/a"), .acl = {&open_acl, 1}, .sequence = draw(100)};
    CHECK(setting_uint(&setting, record_field(add->args, SLICE("id")), user->import));
    call->request.args = setting.data;
    return call;
}

static struct call *next_call(const struct user *user)
{
    if (user->must_import) return import_call(user);
    if (!user->node)
        return call_with("znode.connect", &(struct znode_connect_args){.session = user->session.session,
                                                                       .timeout_ms = 1500 + draw(2000),
                                                                       .password = SLICE("p")});
    switch (draw(60)) {
    case 0:
        return make_call("znode.delete", "name=a recursive=true");
    case 1:
        return make_call("znode.get", "name=a");
    case 2:
        return call_of("znode.end_session", "session=L%llx", (unsigned long long)user->session.session);
    default:
        return session_call(user);
    }
}

static void see_zxid(struct user *user, uint64_t zxid)
{
    if (zxid < user->zxid) sim_fail("a ZooKeeper client has seen its zxid fall");
    user->zxid = zxid;
}

static void lost(struct connection *connection)
{
    ((struct user *)connection->owner)->node = NULL;
}

static void told(struct connection *connection, const struct call *call)
{
    struct user *user = connection->owner;
    const struct operation *operation = call->request.operation;
    enum outcome outcome = call->response.outcome;
    user->next_ms = world.now_ms + draw(draw(25) ? 250 : 5000);
    if (outcome == OUTCOME_LEASE_OVER) user->session.session = 0;
    if (outcome == OUTCOME_ZNODE_CONFLICT || operation == operation_by_name(SLICE("znode.import_finish"))) {
        user->must_import = operation == operation_znode_connect && user == users;
        user->import = 0;
    }
    if (outcome != OUTCOME_OK) {
        lost(connection);
        return;
    }
    if (user->must_import && !user->import)
        user->import = record_number(call->response.shape, call->response.result, "id");
    if (operation == operation_znode_connect) {
        user->former_connection = user->session.connection;
        user->session = *(const struct znode_connected *)call->response.result;
        user->node = user->node_session ? connection->at : NULL;
        see_zxid(user, user->session.zxid);
    }
    if (operation == operation_znode_connect || operation == operation_znode_renew)
        judge_promise(user->session.session, connection->sent_ms + user->session.timeout_ms);
    if (operation->result != operation_znode_read->result) return;
    struct list replies = ((const struct znode_result *)call->response.result)->replies;
    for (size_t i = 0; i < replies.count; i++)
        see_zxid(user, ((const struct znode_reply *)replies.items)[i].zxid);
}

void znode_users_open(void)
{
    if (world.seed % SEEDS_PER_RUN != FIRST_SEED) return;
    for (struct user *user = users; user < users + USERS; user++) {
        user->connection = (struct connection){.who = new_name(), .told = told, .lost = lost, .owner = user};
        user->must_import = user == users;
        user->next_ms = user == users ? 1000 : 4000;
        connection_open(&user->connection);
    }
}

void znode_users_step(void)
{
    for (struct user *user = users; user < users + USERS && user->connection.owner && !clients_stopped();
         user++) {
        if (user->connection.call || world.now_ms < user->next_ms) continue;
        /* A node that has restarted can be behind its earlier state, and has closed its connections. */
        if (user->node && (!user->node->node || user->node->node->request.session.id != user->node_session ||
                           draw(20) == 0))
            user->node = NULL;
        user->next_ms = world.now_ms + 100;
        if (user->node)
            connection_ask_at(&user->connection, user->node, next_call(user));
        else if (connection_ask(&user->connection, next_call(user)))
            user->node_session = user->connection.at->node->request.session.id;
    }
}
