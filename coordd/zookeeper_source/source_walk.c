#include "coordd/zookeeper_source/source_walk.h"

#include "base/hash.h"
#include "base/memory.h"

/* One round sends its requests and then reads their replies. The requests fit into the sockets' buffers, so
 * sending them cannot block on a server that waits for its replies to be read. */
enum { ROUND_STEPS = 256, ROUND_REQUEST_BYTES = 32768, ROUND_CHILDREN = 4096 };

/* A znode whose children have yet to be visited. */
struct parent {
    struct parent *next;
    struct slice path;
    size_t children;
    struct jute_reader names; /* Empty until the children have been listed. */
    uint8_t bytes[];
};

struct step {
    struct slice path;
    bool lists; /* It lists the znode's children instead of reading the znode. */
};

struct walk {
    struct source_session *session;
    source_visitor *visit;
    void *context;
    bool stats_only;
    uint64_t first_zxid, checksum;
    struct parent *stack;
    struct arena arena; /* For one round. */
    struct step steps[ROUND_STEPS];
    size_t step_count;
};

static void push(struct walk *walk, struct slice path, size_t children, struct slice names)
{
    if (!children) return;
    struct parent *parent = memory_new(sizeof *parent + path.size + names.size);
    parent->next = walk->stack;
    parent->children = children;
    parent->path = slice_of(memcpy(parent->bytes, path.data, path.size), path.size);
    parent->names.rest = slice_of(memcpy(parent->bytes + path.size, names.data, names.size), names.size);
    walk->stack = parent;
}

static void pop(struct walk *walk)
{
    struct parent *top = walk->stack;
    walk->stack = top->next;
    free(top);
}

static void request_znode(struct walk *walk, struct slice path)
{
    if (slice_is(path, "/zookeeper/config")) return;
    walk->steps[walk->step_count++] = (struct step){.path = path};
    if (!walk->stats_only) source_request(walk->session, ZK_GET_ACL, path);
    source_request(walk->session, walk->stats_only ? ZK_EXISTS : ZK_GET_DATA, path);
}

static void plan_round(struct walk *walk)
{
    size_t expected_children = 0;
    while (walk->stack && walk->step_count < ROUND_STEPS && expected_children < ROUND_CHILDREN &&
           walk->session->output.size < ROUND_REQUEST_BYTES) {
        struct parent *top = walk->stack;
        if (top->names.rest.size) {
            struct slice name = jute_read_bytes(&top->names);
            request_znode(walk, arena_printf(&walk->arena, "%.*s%s%.*s", SLICE_ARGS(top->path),
                                             top->path.size > 1 ? "/" : "", SLICE_ARGS(name)));
        } else {
            walk->steps[walk->step_count++] = (struct step){arena_copy(&walk->arena, top->path), true};
            source_request(walk->session, ZK_GET_CHILDREN, top->path);
            expected_children += top->children;
        }
        if (!top->names.rest.size) pop(walk);
    }
}

static bool changed(struct source_session *session, struct slice what)
{
    return SOURCE_FAILURE(session,
                          "the source changed during the import (%.*s); stop its clients, and wait until "
                          "ZooKeeper has removed their sessions and empty containers",
                          SLICE_ARGS(what));
}

static bool denied(struct source_session *session, const char *what, struct slice path)
{
    session->denied = true;
    return SOURCE_FAILURE(session, "the source denies reading %s%.*s", what, SLICE_ARGS(path));
}

static bool receive(struct source_session *session, struct slice path, struct jute_reader *body)
{
    int32_t error;
    if (!source_receive(session, &error, body)) return false;
    if (error == ZK_NO_NODE) return changed(session, path);
    if (error == ZK_NO_AUTH) return denied(session, "", path);
    return !error || SOURCE_FAILURE(session, "the source returned ZooKeeper's error %d for %.*s", error,
                                    SLICE_ARGS(path));
}

static bool receive_children(struct walk *walk, struct slice path)
{
    struct jute_reader body;
    if (!receive(walk->session, path, &body)) return false;
    size_t count = jute_read_count(&body, JUTE_INT_SIZE);
    struct slice names = body.rest;
    for (size_t i = 0; i < count; i++)
        if (!jute_read_bytes(&body).size) body.failed = true;
    if (!source_parsed(walk->session, &body)) return false;
    push(walk, path, count, slice_of(names.data, names.size - body.rest.size));
    return true;
}

static void read_stat(struct jute_reader *body, struct znode_stat *stat)
{
    stat->czxid = (uint64_t)jute_read_long(body);
    stat->mzxid = (uint64_t)jute_read_long(body);
    stat->ctime_ms = (uint64_t)jute_read_long(body);
    stat->mtime_ms = (uint64_t)jute_read_long(body);
    stat->version = jute_read_int(body);
    stat->cversion = jute_read_int(body);
    stat->aversion = jute_read_int(body);
    stat->owner = (uint64_t)jute_read_long(body);
    stat->data_size = (uint32_t)jute_read_int(body);
    stat->children = (uint32_t)jute_read_int(body);
    stat->pzxid = (uint64_t)jute_read_long(body);
}

/* A client without the permission ADMIN sees "USER:x". Importing that would lock the user out. */
static bool is_masked(struct znode_acl entry)
{
    slice_take_until(&entry.id, ':');
    return slice_is(entry.scheme, "digest") && slice_is(entry.id, "x");
}

/* The stat comes from the first of a znode's two replies, so that the second walk notices any later change. */
static bool receive_contents(struct walk *walk, struct znode_copy *znode)
{
    struct jute_reader body;
    if (!receive(walk->session, znode->path, &body)) return false;
    size_t count = jute_read_count(&body, (size_t)3 * JUTE_INT_SIZE);
    struct znode_acl *acl = arena_alloc(&walk->arena, count * sizeof *acl);
    for (size_t i = 0; i < count; i++) {
        acl[i].permissions = (uint32_t)jute_read_int(&body);
        acl[i].scheme = arena_copy(&walk->arena, jute_read_bytes(&body));
        acl[i].id = arena_copy(&walk->arena, jute_read_bytes(&body));
        if (is_masked(acl[i]))
            return denied(walk->session, "the password digests in the ACL of ", znode->path);
    }
    znode->acl = (struct list){.items = acl, .count = count};
    read_stat(&body, &znode->stat);
    if (!source_parsed(walk->session, &body) || !receive(walk->session, znode->path, &body)) return false;
    znode->data = jute_read_bytes(&body);
    znode->null_data = !znode->data.data;
    return source_parsed(walk->session, &body);
}

static bool receive_stat(struct walk *walk, struct znode_copy *znode)
{
    struct jute_reader body;
    if (!receive(walk->session, znode->path, &body)) return false;
    read_stat(&body, &znode->stat);
    return source_parsed(walk->session, &body);
}

/* A zxid above the server's own is no change. It occurs in data that was restored under a lower epoch. */
static bool is_recent(const struct walk *walk, uint64_t zxid)
{
    return zxid > walk->first_zxid && zxid <= walk->session->zxid;
}

static bool receive_znode(struct walk *walk, struct slice path)
{
    struct znode_copy znode = {.path = path};
    if (!(walk->stats_only ? receive_stat(walk, &znode) : receive_contents(walk, &znode))) return false;
    const struct znode_stat *stat = &znode.stat;
    if (is_recent(walk, stat->mzxid) || is_recent(walk, stat->pzxid)) return changed(walk->session, path);
    /* A sum does not depend on the order in which the server lists children. */
    walk->checksum += hash_bytes(hash_bytes(HASH_BEGIN, path), slice_of(stat, sizeof *stat));
    znode.sequence = (uint32_t)((uint64_t)stat->cversion + stat->children) / 2;
    znode.kind = stat->owner ? ZNODE_IS_EPHEMERAL : ZNODE_IS_PERSISTENT;
    if (!slice_is(path, SOURCE_QUOTAS)) push(walk, path, stat->children, SLICE(""));
    return walk->visit(walk->context, &znode);
}

static bool run(struct walk *walk)
{
    bool good = true;
    request_znode(walk, SLICE("/"));
    while (good && walk->step_count) {
        for (size_t i = 0; good && i < walk->step_count; i++)
            good = (walk->steps[i].lists ? receive_children : receive_znode)(walk, walk->steps[i].path);
        walk->step_count = 0;
        arena_reset(&walk->arena);
        if (good) plan_round(walk);
    }
    while (walk->stack) pop(walk);
    arena_free(&walk->arena);
    return good;
}

bool source_walk(struct source_session *session, source_visitor *copy, source_visitor *recheck, void *context)
{
    if (!source_sync(session)) return false;
    struct walk first = {.session = session, .visit = copy, .context = context, .first_zxid = session->zxid};
    struct walk second = first;
    if (!run(&first) || !source_sync(session)) return false;
    if (session->zxid == first.first_zxid) return true;
    second.visit = recheck;
    second.stats_only = true;
    return run(&second) && (second.checksum == first.checksum || changed(session, SLICE("an ACL")));
}
