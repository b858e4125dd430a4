/* See judge_znodes.h. The model knows neither rights nor quotas, so it accepts those errors. */
#include "tests/sim/judges/judge_znodes.h"

#include "coord/primitive/znode/znode_transfer.h"
#include "coord/txn/txn.h"
#include "tests/sim/sim.h"

enum { MODELS_MAX = 512, BUILT_IN = 4, CONTAINER_MS = 60000 };

struct model {
    struct slice path;
    uint64_t owner, sequence, size, ttl_ms, expires_ms;
    int64_t version;
    bool is_container;
};
static struct tree {
    struct model all[MODELS_MAX];
    size_t count;
} tree;
static struct arena paths;
static struct map connections; /* open session -> its newest connection */
static uint64_t last_zxid;
static bool was_importing;
static const struct event *next_event;

static void require(bool holds, const char *rule, struct slice path)
{
    if (!holds) sim_fail("znode %.*s: %s", SLICE_ARGS(path), rule);
}

static struct model *find(struct slice path)
{
    for (size_t i = 0; i < tree.count; i++)
        if (slice_equal(tree.all[i].path, path)) return &tree.all[i];
    return NULL;
}

static struct slice parent_of(struct slice path)
{
    while (path.size > 1 && path.data[--path.size] != '/') continue;
    return path;
}

static bool has_children(struct slice path)
{
    for (size_t i = 0; i < tree.count; i++)
        if (slice_equal(parent_of(tree.all[i].path), path)) return true;
    return false;
}

static void add(struct model model)
{
    CHECK(tree.count < MODELS_MAX);
    model.path = arena_copy(&paths, model.path);
    tree.all[tree.count++] = model;
}

static void erase(struct model *model)
{
    struct model *parent = find(parent_of(model->path));
    if (parent && parent->is_container) parent->expires_ms = judge_time_ms() + CONTAINER_MS;
    *model = tree.all[--tree.count];
}

/* --- requests --- */

static enum znode_error create(uint64_t session, const struct znode_request *request)
{
    struct model *parent = find(parent_of(request->path));
    struct model model = {.path = request->path,
                          .size = request->data.size,
                          .ttl_ms = request->ttl_ms,
                          .is_container = request->mode == ZNODE_CONTAINER};
    if (!parent) return ZNODE_NO_NODE;
    if (request->mode & ZNODE_PERSISTENT_SEQUENTIAL)
        model.path = arena_printf(&paths, "%.*s%010d", SLICE_ARGS(model.path), (int)parent->sequence);
    if (find(model.path)) return ZNODE_EXISTS_ALREADY;
    if (parent->owner) return ZNODE_EPHEMERAL_PARENT;
    if (request->mode == ZNODE_EPHEMERAL || request->mode == ZNODE_EPHEMERAL_SEQUENTIAL)
        model.owner = session;
    if (model.ttl_ms) model.expires_ms = judge_time_ms() + model.ttl_ms;
    parent->sequence++;
    add(model);
    return ZNODE_OK;
}

static enum znode_error predict(uint64_t session, const struct znode_request *request)
{
    if (request->verb == ZNODE_CREATE) return create(session, request);
    struct model *model = find(request->path);
    if (!model) return ZNODE_NO_NODE;
    if (request->version != -1 && request->version != model->version) return ZNODE_BAD_VERSION;
    if (request->verb == ZNODE_DELETE) {
        if (has_children(model->path)) return ZNODE_NOT_EMPTY;
        erase(model);
    } else if (request->verb == ZNODE_SET_DATA) {
        model->version++;
        model->size = request->data.size;
        if (model->ttl_ms) model->expires_ms = judge_time_ms() + model->ttl_ms;
    }
    return ZNODE_OK;
}

static struct slice path_of(const struct event *event)
{
    return slice_skip(event->path, strlen(ZNODE_PREFIX));
}

static void check_change(uint64_t session, const struct znode_request *parts,
                         const struct znode_reply *replies, size_t count)
{
    static const uint8_t kinds[ZNODE_CHECK] = {[ZNODE_CREATE] = ZNODE_CREATED,
                                               [ZNODE_DELETE] = ZNODE_DELETED,
                                               [ZNODE_SET_DATA] = ZNODE_DATA_CHANGED};
    const struct tree before = tree;
    for (size_t i = 0; i < count; i++) {
        uint64_t error = replies[i].error;
        require(error == ZNODE_NO_AUTH || error == ZNODE_QUOTA_EXCEEDED ||
                    error == predict(session, &parts[i]),
                "the reply differs from the model", parts[i].path);
        if (!error) continue;
        if (i) mark(MARK_ZNODE_MULTI_ROLLED_BACK);
        tree = before;
        return;
    }
    for (uint64_t i = 0, zxid = last_zxid + 1; i < count; i++) {
        if (parts[i].verb == ZNODE_CHECK) continue;
        struct slice path = parts[i].verb == ZNODE_CREATE ? replies[i].path : parts[i].path;
        CHECK(next_event);
        last_zxid = ((const struct znode_event *)next_event->data)->zxid;
        require(next_event->kind->code == kinds[parts[i].verb] && slice_equal(path_of(next_event), path) &&
                    last_zxid == zxid,
                "the event differs from the change", path);
        next_event = next_event->link.next;
    }
}

static void check_call(const struct znode_call *call, const struct znode_result *result)
{
    const struct znode_request *request = call->requests.items;
    const struct znode_reply *reply = result->replies.items;
    const uint64_t *newest = map_get(&connections, call->session);
    if (!newest || *newest != call->connection) sim_fail("a former ZooKeeper connection has written");
    for (size_t left = result->replies.count; left && request->verb != ZNODE_CLOSE;
         left--, request++, reply++)
        if (request->verb == ZNODE_MULTI)
            check_change(call->session, request->parts.items, reply->parts.items, reply->parts.count);
        else
            check_change(call->session, request, reply, 1);
}

/* --- other changes --- */

static bool contains(const struct operation_item *item, const char *name)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(item->operation, item->args, i)); i++)
        if (contains(part, name)) return true;
    return slice_starts_with(slice_text(item->operation->name), slice_text(name));
}

static void check_event(const struct event *event, const struct operation_item *item)
{
    const struct znode_event *data = event->data;
    if (event->kind->code == ZNODE_SESSION_ENDED) map_remove(&connections, data->session);
    if (item->operation == operation_lease_expire) mark(MARK_ZNODE_SESSION_EXPIRED);
    if (data->session) return;
    struct model *model = find(path_of(event));
    if (!model || event->kind->code != ZNODE_DELETED) sim_fail("an event of a znode has no cause");
    bool expired = model->expires_ms && model->expires_ms <= judge_time_ms();
    if (expired) mark(MARK_ZNODE_TTL_PASSED);
    require(expired || (model->owner && !map_get(&connections, model->owner)) ||
                contains(item, "znode.delete"),
            "it was deleted early", model->path);
    erase(model);
}

/* The model adopts the rows of a new or imported tree. */
static void compare_rows(const struct apply *apply, bool adopts)
{
    struct long_key cursor;
    size_t count = cursor.size = 0;
    if (adopts) tree.count = 0;
    for (struct znode_copy copy; znode_walk(apply->rows, apply->arena, &cursor, &copy); count++) {
        if (adopts)
            add((struct model){.path = copy.path,
                               .sequence = copy.sequence,
                               .size = copy.data.size,
                               .version = copy.stat.version});
        const struct model *model = find(copy.path);
        require(model && model->owner == copy.stat.owner && model->sequence == copy.sequence &&
                    model->size == copy.data.size && model->version == copy.stat.version,
                "the row differs from the model", copy.path);
        require(!copy.stat.owner || map_get(&connections, copy.stat.owner), "it has outlived its session",
                copy.path);
    }
    if (count != tree.count) sim_fail("a znode is missing");
}

void judge_znodes_entry(const struct apply *apply, const struct command *command)
{
    struct operation_item item = {command->operation, (void *)command->args};
    const struct answer *answer = apply->answers.first;
    if (item.operation == operation_guarded) item = *operation_part(item.operation, item.args, 0);
    next_event = apply->events.first;
    if (item.operation == operation_znode_connect && answer->outcome == OUTCOME_OK) {
        struct znode_connected *copy = record_copy(answer->shape, answer->data, &paths, NULL, NULL);
        map_put(&connections, copy->session, &copy->connection);
    } else if (item.operation->args == operation_znode_write->args) {
        if (answer->outcome == OUTCOME_STALE_TOKEN) mark(MARK_ZNODE_CONNECTION_FENCED);
        if (answer->outcome == OUTCOME_OK) check_call(item.args, answer->data);
    }
    for (; next_event; next_event = next_event->link.next)
        if (next_event->primitive == &znode_primitive) check_event(next_event, &item);
    struct znode_totals totals = znode_totals_of(apply->rows);
    if (totals.zxid < last_zxid) sim_fail("the zxid has fallen");
    bool was_emptied = totals.znodes == BUILT_IN && contains(&item, "znode.import");
    if (totals.zxid > last_zxid || contains(&item, "znode."))
        compare_rows(apply, !tree.count || totals.import || was_importing || was_emptied);
    was_importing = totals.import;
    last_zxid = totals.zxid;
}
