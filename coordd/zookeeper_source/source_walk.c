#include "coordd/zookeeper_source/source_walk.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/min_max.h"

/* One round sends its requests and then reads their replies. It begins up to ROUND_STEPS steps, and reads the data of
 * the znodes whose ACLs the previous round has read. The requests fit into the sockets' buffers, so sending them cannot
 * block on a server that waits for its replies to be read. */
enum { ROUND_STEPS = 256, ROUND_REQUEST_BYTES = 16384, ROUND_CHILDREN = 4096 };
enum {
    REQUEST_BYTES = 17,
    NAME_BYTES = 256
}; /* a request without its path; an estimate for a list of children */

/* A znode whose children have yet to be visited. */
struct parent {
    struct parent *next;
    struct slice path;
    size_t children;
    struct jute_reader names; /* Empty until the children have been listed. */
    uint8_t bytes[];
};

struct step {
    enum zk_opcode opcode;
    size_t reply_bytes;
    struct znode_copy znode; /* what is known before the reply */
};

struct round {
    struct arena arena;
    struct step steps[2 * ROUND_STEPS];
    size_t count;
};

struct walk {
    struct source_session *session;
    const struct source_plan *plan;
    bool stats_only;
    uint64_t first_zxid, checksum;
    size_t largest_data;
    struct parent *stack;
    struct round *next; /* The round that follows the one whose replies are being read. */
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

static void add_step(struct walk *walk, enum zk_opcode opcode, const struct znode_copy *znode,
                     size_t reply_bytes)
{
    walk->next->steps[walk->next->count++] = (struct step){opcode, reply_bytes, *znode};
}

/* A batch cannot contain `exists`, and reading the data again costs less than a request for each znode. */
static void plan_znode(struct walk *walk, struct slice path)
{
    if (slice_is(path, "/zookeeper/config")) return;
    enum zk_opcode for_stat = walk->session->batches ? ZK_GET_DATA : ZK_EXISTS;
    add_step(walk, walk->stats_only ? for_stat : ZK_GET_ACL, &(struct znode_copy){.path = path},
             walk->largest_data);
}

static void plan_round(struct walk *walk)
{
    struct arena *arena = &walk->next->arena;
    size_t children = 0, bytes = 0;
    for (size_t i = 0;
         walk->stack && i < ROUND_STEPS && children < ROUND_CHILDREN && bytes < ROUND_REQUEST_BYTES; i++) {
        struct parent *top = walk->stack;
        bytes += REQUEST_BYTES + top->path.size;
        if (top->names.rest.size) {
            struct slice name = jute_read_bytes(&top->names);
            bytes += 1 + name.size;
            plan_znode(walk, arena_printf(arena, "%.*s%s%.*s", SLICE_ARGS(top->path),
                                          top->path.size > 1 ? "/" : "", SLICE_ARGS(name)));
        } else {
            children += top->children;
            add_step(walk, ZK_GET_CHILDREN, &(struct znode_copy){.path = arena_copy(arena, top->path)},
                     top->children * NAME_BYTES);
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

/* Returns whether the walk continues. */
static bool denied(struct walk *walk, const char *what, struct slice path)
{
    const struct source_plan *plan = walk->plan;
    walk->session->denied = !plan->unreadable;
    return SOURCE_FAILURE(walk->session, "the source denies reading %s%.*s", what, SLICE_ARGS(path)) ||
           (plan->unreadable && plan->unreadable(plan->context, &(struct znode_copy){.path = path}));
}

static bool receive_children(struct walk *walk, struct slice path)
{
    struct jute_reader *reply = &walk->session->reply;
    size_t count = jute_read_count(reply, JUTE_INT_SIZE);
    struct slice names = reply->rest;
    for (size_t i = 0; i < count; i++)
        if (!jute_read_bytes(reply).size) reply->failed = true;
    if (!source_parsed(walk->session)) return false;
    push(walk, path, count, slice_of(names.data, names.size - reply->rest.size));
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

/* A zxid above the server's own is no change. It occurs in data that was restored under a lower epoch. */
static bool is_recent(const struct walk *walk, uint64_t zxid)
{
    return zxid > walk->first_zxid && zxid <= walk->session->zxid;
}

/* Reads the stat with which a reply ends, and schedules the znode's children. */
static bool receive_stat(struct walk *walk, struct znode_copy *znode)
{
    const struct znode_stat *stat = &znode->stat;
    read_stat(&walk->session->reply, &znode->stat);
    if (!source_parsed(walk->session)) return false;
    znode->sequence = (uint32_t)((uint64_t)stat->cversion + stat->children) / 2;
    znode->kind = stat->owner ? ZNODE_IS_EPHEMERAL : ZNODE_IS_PERSISTENT;
    if (znode->path.size < walk->plan->root.size) return true; /* Other programs may change an ancestor. */
    if (!walk->plan->unreadable && (is_recent(walk, stat->mzxid) || is_recent(walk, stat->pzxid)))
        return changed(walk->session, znode->path);
    /* A sum does not depend on the order in which the server lists children. */
    walk->checksum += hash_bytes(hash_bytes(HASH_BEGIN, znode->path), slice_of(stat, sizeof *stat));
    walk->largest_data = larger(walk->largest_data, stat->data_size);
    if (!slice_is(znode->path, SOURCE_QUOTAS)) push(walk, znode->path, stat->children, SLICE(""));
    return true;
}

/* The stat comes from the first of a znode's two replies, so that the second walk notices any later change. */
static bool receive_acl(struct walk *walk, struct slice path)
{
    struct jute_reader *reply = &walk->session->reply;
    struct arena *arena = &walk->next->arena;
    size_t count = jute_read_count(reply, (size_t)3 * JUTE_INT_SIZE);
    struct znode_acl *acl = arena_alloc(arena, count * sizeof *acl);
    bool masked = false;
    for (size_t i = 0; i < count; i++) {
        acl[i].permissions = (uint32_t)jute_read_int(reply);
        acl[i].scheme = arena_copy(arena, jute_read_bytes(reply));
        acl[i].id = arena_copy(arena, jute_read_bytes(reply));
        masked |= is_masked(acl[i]);
    }
    if (masked && !denied(walk, "the password digests in the ACL of ", path)) return false;
    struct znode_copy znode = {.path = arena_copy(arena, path), .acl = {.items = acl, .count = count}};
    if (!receive_stat(walk, &znode)) return false;
    add_step(walk, ZK_GET_DATA, &znode, znode.stat.data_size);
    return true;
}

static bool receive_data(struct walk *walk, struct znode_copy *znode)
{
    struct znode_stat later;
    znode->data = jute_read_bytes(&walk->session->reply);
    znode->null_data = !znode->data.data;
    if (walk->stats_only) return receive_stat(walk, znode);
    read_stat(&walk->session->reply, &later);
    return source_parsed(walk->session);
}

static bool receive(struct walk *walk, struct step *step)
{
    struct source_session *session = walk->session;
    struct znode_copy *znode = &step->znode;
    int32_t error;
    if (!source_receive(session, step->opcode, &error)) return false;
    if (error == ZK_NO_NODE) return walk->plan->unreadable || changed(session, znode->path);
    if (error == ZK_NO_AUTH)
        return denied(walk, step->opcode == ZK_GET_CHILDREN ? "the children of " : "", znode->path);
    if (error)
        return SOURCE_FAILURE(session, "the source returned ZooKeeper's error %d for %.*s", error,
                              SLICE_ARGS(znode->path));
    if (step->opcode == ZK_GET_CHILDREN) return receive_children(walk, znode->path);
    if (step->opcode == ZK_GET_ACL) return receive_acl(walk, znode->path);
    return (step->opcode == ZK_EXISTS ? receive_stat : receive_data)(walk, znode) &&
           (walk->stats_only ? walk->plan->recheck : walk->plan->visit)(walk->plan->context, znode);
}

/* The reads that can share a request come first. The server then reads ACLs while their znodes are being visited. */
static bool run_round(struct walk *walk, struct round *round)
{
    struct step *order[2 * ROUND_STEPS];
    size_t count = 0;
    for (size_t i = 0; i < round->count; i++)
        if (round->steps[i].opcode != ZK_GET_ACL) order[count++] = &round->steps[i];
    for (size_t i = 0; i < round->count; i++)
        if (round->steps[i].opcode == ZK_GET_ACL) order[count++] = &round->steps[i];
    for (size_t i = 0; i < count; i++)
        source_request(walk->session, order[i]->opcode, order[i]->znode.path, order[i]->reply_bytes);
    for (size_t i = 0; i < count; i++)
        if (!receive(walk, order[i])) return false;
    round->count = 0;
    arena_reset(&round->arena);
    return true;
}

static bool run(struct walk *walk, struct slice path)
{
    struct round *rounds = memory_new(2 * sizeof *rounds);
    bool good = true;
    walk->next = rounds;
    plan_znode(walk, path);
    while (good && (walk->next->count || walk->stack)) {
        struct round *round = walk->next;
        plan_round(walk);
        walk->next = round == rounds ? rounds + 1 : rounds;
        good = run_round(walk, round);
    }
    while (walk->stack) pop(walk);
    arena_free(&rounds[0].arena);
    arena_free(&rounds[1].arena);
    free(rounds);
    walk->next = NULL;
    return good;
}

bool source_has_root(struct source_session *session, struct slice root)
{
    int32_t error;
    struct znode_stat stat = {0};
    source_request(session, ZK_EXISTS, root, 0);
    if (!source_receive(session, ZK_EXISTS, &error)) return false;
    if (!error) read_stat(&session->reply, &stat);
    return (error != ZK_NO_NODE && !stat.owner) ||
           SOURCE_FAILURE(session, "the source has no persistent znode %.*s", SLICE_ARGS(root));
}

bool source_walk(struct source_session *session, const struct source_plan *plan)
{
    if (!source_sync(session)) return false;
    struct walk first = {.session = session, .plan = plan, .first_zxid = session->zxid};
    struct walk second = first;
    for (size_t size = 1; size < plan->root.size; size++)
        if (plan->root.data[size] == '/' && !run(&first, slice_of(plan->root.data, size))) return false;
    if (!run(&first, plan->root) || !source_sync(session)) return false;
    if (plan->unreadable || session->zxid == first.first_zxid) return true;
    second.stats_only = true;
    second.largest_data = first.largest_data;
    return run(&second, plan->root) &&
           (second.checksum == first.checksum || changed(session, SLICE("an ACL")));
}
