/* Crosses requests with everything that can surround them. Each surrounding is drawn independently of the operation
 * and of the other surroundings, and can be invalidated while the request waits. */
#ifndef COORDD_TESTS_UNIT_ENGINE_RANDOM_CROSSING_H
#define COORDD_TESTS_UNIT_ENGINE_RANDOM_CROSSING_H

#include "api/call/body.h"
#include "coord/access/access.h"
#include "coord/coord.h"
#include "coord/primitive/cluster.h"
#include "tests/unit/engine/entries_kept.h"
#include "tests/unit/engine/random_requests.h"

#include <stdio.h>

enum { ACCESS_LEVEL = 3 }; /* Below it, no entry has a caller. */

enum surrounding {
    WITH_RIGHTS,
    WITH_FENCE,
    WITH_LEASE,
    WITH_KEY,
    WITH_QUOTA,
    WITH_OLD_LEVEL,
    WITH_NESTING,
    SURROUNDINGS
};
enum { CROSSED_WAITS = 4, FENCE_KINDS = 2, GUESTS = 2 };

struct crossed_response {
    uint64_t index;              /* 0 if the cluster's level does not allow the request */
    const struct answer *answer; /* NULL if the request waits; valid until the next request */
};

struct crossed_request {
    const struct operation *operation;
    bool with[SURROUNDINGS];
    uint64_t index, lease, guest, fence;
    struct guarded_args guard;
};

struct crossing {
    struct requests requests;
    struct rows *rows;
    uint64_t *time_ms;
    struct crossed_response (*send)(const struct guarded_args *guard);
    void (*propose)(const struct operation *operation, const void *args, uint64_t origin);
    struct crossed_request waits[CROSSED_WAITS];
    size_t wait_count;
    struct {
        uint64_t token, lease;
    } fences[FENCE_KINDS];
    uint64_t named_lease;
    bool has_policy[GUESTS], has_quota;
};

/* What all runs together have reached, by operation code. */
static struct {
    bool sent[SURROUNDINGS], invalidated[SURROUNDINGS], succeeded;
} crossed[OPERATIONS_MAX];

static const struct caller crossing_admin = {.kind = CALLER_ADMIN};
static const struct caller crossing_guests[GUESTS] = {
    {.kind = CALLER_CERTIFICATE, .key = {(const uint8_t *)"0", 1}},
    {.kind = CALLER_TOKEN, .key = {(const uint8_t *)"the digest of a guest's token...", ACCESS_DIGEST_SIZE}}};
static const char *const crossing_policies[GUESTS] = {"cert:0", "guest"};
static const struct {
    const char *name, *take, *end, *label;
} crossing_fences[FENCE_KINDS] = {{"fence", "lock.acquire", "lock.break", "owner"},
                                  {"election/fence", "election.campaign", "election.break", "candidate"}};

#define DRAW(below) crossing->requests.drawing.draw(below)
#define ARENA (crossing->requests.drawing.arena)
#define ITEM(name, ...) crossing_item(crossing, name, arena_printf(ARENA, __VA_ARGS__))

static inline void crossing_set_secret(struct operation_item item, struct slice digest)
{
    const struct record *record = item.operation->args;
    for (size_t i = 0; i < record->field_count; i++)
        if (record->fields[i].flags & FIELD_SECRET)
            memcpy((char *)item.args + record->fields[i].offset, &digest, sizeof digest);
}

static inline struct operation_item crossing_item(struct crossing *crossing, const char *name,
                                                  struct slice json)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    struct operation_item item = {operation, arena_alloc(ARENA, operation->args->size)};
    struct problem problem = {0};
    struct argument argument = {.setting = {.record = operation->args, .data = item.args, .arena = ARENA},
                                .problem = &problem};
    if (!body_parse(json, &argument) || !argument_done(&argument))
        fatal("%s: %.*s", name, SLICE_ARGS(problem.detail));
    crossing_set_secret(item, crossing_guests[1].key);
    return item;
}

static inline struct list crossing_list(struct crossing *crossing, const struct operation_item *items,
                                        size_t count)
{
    return (struct list){memcpy(arena_alloc(ARENA, count * sizeof *items), items, count * sizeof *items),
                         count};
}

static inline struct operation_item crossing_txn(struct crossing *crossing, struct txn_args args)
{
    return (struct operation_item){operation_txn,
                                   memcpy(arena_alloc(ARENA, sizeof args), &args, sizeof args)};
}

/* Sends a request without other surroundings, and returns its result, which has no shape after an error. */
static inline struct fact crossing_do(struct crossing *crossing, const struct caller *by,
                                      struct operation_item item)
{
    const struct answer *answer =
        crossing->send(&(struct guarded_args){.operation = {&item, 1}, .by = by}).answer;
    return answer && outcome_facts(answer->outcome)->status < 300 ? (struct fact){answer->shape, answer->data}
                                                                  : (struct fact){0};
}

static inline uint64_t fact_number(struct fact fact, const char *name)
{
    return fact.shape ? record_number(fact.shape, fact.data, name) : 0;
}

static inline struct apply crossing_reader(struct crossing *crossing)
{
    struct apply apply;
    apply_begin(&apply, crossing->rows, ARENA, UINT32_MAX, 0, *crossing->time_ms);
    return apply;
}

/* Creates objects for the run's primitive that random arguments would rarely produce. */
static inline void crossing_prepare(struct crossing *crossing)
{
    static const char *const requests[][2] = {
        {"group.put", "{\"group\":\"a\",\"shards\":4}"},
        {"group.join", "{\"group\":\"a\",\"id\":\"a\"}"},
        {"group.join", "{\"group\":\"a\",\"id\":\"b\"}"},
        {"issuer.put",
         "{\"name\":\"a\",\"issuer\":\"a\",\"audience\":\"a\",\"keys\":{\"keys\":[{\"kty\":\"OKP\","
         "\"crv\":\"Ed25519\",\"x\":\"OfwBkKqXABxLjp8Aipx3gHe2EJuU6SsyOQsrYYXWG0g\"}]}}"},
        {"etcd.user_add", "{\"user\":\"root\"}"},
        {"etcd.user_grant", "{\"user\":\"root\",\"role\":\"root\"}"},
        {"queue.enqueue", "{\"queue\":\"a\"}"},
        {"etcd.role_add", "{\"role\":\"a\"}"},
        {"schedule.put", "{\"schedule\":\"a\",\"queue\":\"a\",\"every\":\"2s\"}"},
        {"znode.connect", "{\"timeout\":\"10s\"}"},
    };
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        if (primitive_of(operation_by_name(slice_text(requests[i][0]))) !=
            primitive_of(crossing->requests.focus))
            continue;
        struct fact result =
            crossing_do(crossing, &crossing_admin, ITEM(requests[i][0], "%s", requests[i][1]));
        unsigned long long session = fact_number(result, "session"),
                           connection = fact_number(result, "connection");
        if (session)
            crossing_do(crossing, &crossing_admin,
                        ITEM("znode.write",
                             "{\"session\":\"L%llx\",\"connection\":%llu,\"requests\":[{\"verb\":\"create\","
                             "\"path\":\"/a\","
                             "\"acl\":[{\"permissions\":31,\"scheme\":\"world\",\"id\":\"anyone\"}]}]}",
                             session, connection));
    }
}

/* --- creating the surroundings --- */

static inline const struct caller *crossing_add_rights(struct crossing *crossing, uint64_t guest)
{
    static const char *const verbs[] = {"\"read\"", "\"use\"", "\"use\"", "\"use\",\"read\"",
                                        "\"use\",\"read\",\"manage\""};
    const char *may = verbs[DRAW(5)], *path = DRAW(6) ? "*" : "/kv/a";
    bool keeps_policy = DRAW(8) && crossing->has_policy[guest];
    if (level_of(crossing->rows) < ACCESS_LEVEL) return NULL;
    if (!access_is_on(crossing->rows)) {
        struct operation_item begin = ITEM("auth.begin", "{}");
        crossing->propose(begin.operation, begin.args, 0);
    }
    if (keeps_policy) return &crossing_guests[guest];
    crossing->has_policy[guest] = true;
    crossing_do(crossing, &crossing_admin,
                ITEM("policy.put", "{\"name\":\"%s\",\"rules\":[{\"path\":\"%s\",\"may\":[%s]}]}",
                     crossing_policies[guest], path, may));
    if (crossing_guests[guest].kind == CALLER_TOKEN)
        crossing_do(crossing, &crossing_admin,
                    ITEM("token.create", "{\"name\":\"guest\",\"policies\":[\"guest\"]}"));
    return &crossing_guests[guest];
}

static inline void crossing_hold_fence(struct crossing *crossing, const struct crossed_request *request)
{
    struct apply reader = crossing_reader(crossing);
    uint64_t kind = request->fence;
    if (fence_is_current(&reader, slice_text(crossing_fences[kind].name), crossing->fences[kind].token))
        return;
    struct fact grant = crossing_do(
        crossing, request->guard.by,
        ITEM(crossing_fences[kind].take, "{\"name\":\"fence\",\"%s\":\"a\"}", crossing_fences[kind].label));
    crossing->fences[kind].token = fact_number(grant, "token");
    crossing->fences[kind].lease = fact_number(grant, "lease");
}

/* Returns a named lease, or the implicit lease of a fence, of a waiting request or of an earlier grant. */
static inline uint64_t crossing_add_lease(struct crossing *crossing, const struct crossed_request *request)
{
    uint64_t kind = DRAW(5), waiting = crossing->waits[(crossing->wait_count - 1) % CROSSED_WAITS].lease;
    uint64_t granted = fact_number(crossing->requests.facts[DRAW(FACTS)], "lease");
    uint64_t lease = (uint64_t[]){crossing->named_lease, 0, granted, waiting, waiting}[kind];
    struct apply reader = crossing_reader(crossing);
    if (lease_get(&reader, lease, &(struct lease_row){0})) return lease;
    if (!kind)
        return crossing->named_lease =
                   fact_number(crossing_do(crossing, request->guard.by, ITEM("lease.create", "{}")), "lease");
    crossing_hold_fence(crossing, request);
    return crossing->fences[request->fence].lease;
}

static inline void crossing_add_key(struct crossing *crossing, struct guarded_args *guard, bool waits)
{
    unsigned key = (unsigned)DRAW(200), item = (unsigned)DRAW(8);
    struct guarded_args more = *guard;
    guard->retry_key = more.retry_key = arena_printf(ARENA, "k%u", key);
    if (waits) {
        more.abort_id = more.retry_key;
    } else if (item < 2) {
        more.batch_key = arena_printf(ARENA, "k%u", key % 8);
        more.retry_key = arena_printf(ARENA, "k%u/%u", key % 8, item);
        more.batch_size = 2;
    }
    if (operation_level(operation_guarded, &more) <= level_of(crossing->rows)) *guard = more;
}

static inline struct operation_item crossing_quota(struct crossing *crossing, int bytes)
{
    return ITEM("quota.put", "{\"name\":\"all\",\"paths\":[\"/*\"],\"max_bytes\":%d}", bytes);
}

static inline void crossing_change_quota(struct crossing *crossing)
{
    struct operation_item put = crossing_quota(crossing, (int[]){500, 3000, 1000000}[DRAW(3)]);
    bool puts = DRAW(3);
    crossing->has_quota =
        crossing_do(crossing, &crossing_admin, puts ? put : ITEM("quota.delete", "{\"name\":\"all\"}"))
            .shape &&
        puts;
}

/* Puts the operation and a second one into a transaction, a nested transaction or a lease's on_expire. */
static inline struct operation_item crossing_nest(struct crossing *crossing, struct operation_item item)
{
    struct operation_item other = requests_draw(&crossing->requests, requests_operation(&crossing->requests));
    if (DRAW(2) || !other.args || !operation_in_txn(other.operation))
        other = ITEM("kv.put", "{\"key\":\"a\",\"value\":\"b\"}");
    struct operation_item items[] = {other, item, other};
    struct txn_args txn = {.then = crossing_list(crossing, items + DRAW(2), 2)};
    switch (DRAW(5)) {
    case 0:
        item = ITEM("lease.create", "{}");
        ((struct lease_create_args *)item.args)->on_expire = txn.then;
        return item;
    case 1:
        item = crossing_txn(crossing, txn);
        return crossing_txn(crossing, (struct txn_args){.then = crossing_list(crossing, &item, 1)});
    case 2:
        if (item.operation->kind == OPERATION_QUERY) txn.conditions = crossing_list(crossing, &item, 1);
        txn.otherwise = txn.then;
        return crossing_txn(crossing, txn);
    default:
        return crossing_txn(crossing, txn);
    }
}

static inline void crossing_note(struct crossing *crossing, struct crossed_request request,
                                 struct crossed_response response)
{
    if (!response.index) return;
    for (int i = 0; i < SURROUNDINGS; i++) crossed[request.operation->code].sent[i] |= request.with[i];
    if (response.answer) {
        crossed[request.operation->code].succeeded |=
            !request.with[WITH_NESTING] && outcome_facts(response.answer->outcome)->status < 300;
        return;
    }
    request.index = response.index;
    request.guard = *(struct guarded_args *)record_copy(&guarded_record, &request.guard,
                                                        &crossing->requests.kept, NULL, NULL);
    crossing->waits[crossing->wait_count++ % CROSSED_WAITS] = request;
}

static inline void crossing_request(struct crossing *crossing)
{
    struct requests *requests = &crossing->requests;
    struct crossed_request request = {.operation = requests_operation(requests)};
    struct guarded_args *guard = &request.guard;
    bool *with = request.with;
    for (int i = 0; i < SURROUNDINGS; i++) with[i] = !DRAW(2 + random_mix(requests->salt, (uint64_t)i) % 4);
    if (!DRAW(requests->fact_count ? 12 : 4)) crossing_prepare(crossing);
    request.guest = DRAW(GUESTS);
    request.fence = !DRAW(4);
    if (with[WITH_QUOTA] && !DRAW(crossing->has_quota ? 4 : 2)) crossing_change_quota(crossing);
    with[WITH_QUOTA] = crossing->has_quota;
    with[WITH_OLD_LEVEL] = level_of(crossing->rows) < LEVEL_NEWEST;
    with[WITH_NESTING] &= operation_in_txn(request.operation);
    guard->by = with[WITH_RIGHTS] ? crossing_add_rights(crossing, request.guest) : &crossing_admin;
    if (with[WITH_FENCE]) {
        crossing_hold_fence(crossing, &request);
        guard->fence_lock = slice_text(crossing_fences[request.fence].name);
        guard->fence_token = crossing->fences[request.fence].token + !DRAW(20);
    }
    requests->lease = request.lease = with[WITH_LEASE] ? crossing_add_lease(crossing, &request) : 0;
    requests->drawing.depth = with[WITH_NESTING];
    requests->drawing.time_ms = *crossing->time_ms;
    struct operation_item item = requests_draw(requests, request.operation);
    if (!item.args) return;
    crossing_set_secret(item, arena_printf(ARENA, "%0*u", ACCESS_DIGEST_SIZE, (unsigned)DRAW(1 << 30)));
    if (with[WITH_NESTING]) item = crossing_nest(crossing, item);
    guard->operation = crossing_list(crossing, &item, 1);
    if (with[WITH_KEY]) crossing_add_key(crossing, guard, operation_wait_ms(item.operation, item.args));
    crossing_note(crossing, request, crossing->send(guard));
}

/* --- invalidating them --- */

/* The first retry has no number. The second one takes over the wait, if the level allows that. */
static inline void crossing_retry(struct crossing *crossing, struct guarded_args guard)
{
    guard.attempt = crossing->send(&guard).index;
    if (level_of(crossing->rows) >= WAIT_MOVE_LEVEL) crossing->send(&guard);
}

/* Returns a request of the admin that invalidates the surrounding, or an empty item if that has been done. */
static inline struct operation_item
crossing_invalidation(struct crossing *crossing, const struct crossed_request *wait, enum surrounding which)
{
    uint64_t way = DRAW(3), level = level_of(crossing->rows);
    switch ((int)which) {
    case WITH_RIGHTS:
        crossing->has_policy[wait->guest] = false;
        if (way && crossing_guests[wait->guest].kind == CALLER_TOKEN)
            return ITEM("token.delete", "{\"name\":\"guest\"}");
        return ITEM("policy.put", "{\"name\":\"%s\",\"rules\":[{\"path\":\"/kv/z\",\"may\":[\"read\"]}]}",
                    crossing_policies[wait->guest]);
    case WITH_FENCE:
        return ITEM(crossing_fences[wait->fence].end, "{\"name\":\"fence\"}");
    case WITH_LEASE: /* Without its grant, an implicit lease depends on the wait. */
        if (way && wait->lease == crossing->fences[wait->fence].lease)
            return ITEM(crossing_fences[wait->fence].end, "{\"name\":\"fence\"}");
        return ITEM("lease.revoke", "{\"id\":\"L%llx\"}", (unsigned long long)wait->lease + !wait->lease);
    case WITH_KEY: /* The client retries, possibly after it has aborted the request or the key has expired. */
        if (way == 0)
            crossing_do(crossing, wait->guard.by,
                        ITEM("wait.abort", "{\"id\":\"%.*s\"}", SLICE_ARGS(wait->guard.retry_key)));
        if (way == 1) {
            *crossing->time_ms += RETRY_KEPT_MS;
            crossing->propose(operation_timer, &(struct timer_args){0}, 0);
        }
        crossing_retry(crossing, wait->guard);
        break;
    case WITH_QUOTA:
        return crossing_quota(crossing, 1);
    default:
        if (level < LEVEL_NEWEST && !entries_file())
            crossing->propose(operation_cluster_raise,
                              &(struct level_raise_args){way ? level + 1 : LEVEL_NEWEST}, 0);
    }
    return (struct operation_item){0};
}

/* Returns false if the drawn request does not wait, or lacks the drawn surrounding. A nested operation cannot wait,
 * so the invalidation is nested instead. */
static inline bool crossing_invalidate(struct crossing *crossing)
{
    const struct crossed_request *wait =
        &crossing->waits[(crossing->wait_count - 1 - DRAW(1 + DRAW(CROSSED_WAITS))) % CROSSED_WAITS];
    enum surrounding which = (enum surrounding)DRAW(WITH_NESTING);
    struct key key = key_numbered(KEY_WAIT, wait->index);
    bool nested = !DRAW(4);
    if (!wait->with[which] || !rows_has(crossing->rows, key_slice(&key))) return false;
    if (which >= WITH_QUOTA && DRAW(2)) return false; /* These two affect all later requests. */
    struct operation_item item = crossing_invalidation(crossing, wait, which);
    crossed[wait->operation->code].invalidated[which] = true;
    if (!item.operation) return true;
    crossed[wait->operation->code].invalidated[WITH_NESTING] |= nested;
    crossing_do(crossing, &crossing_admin,
                nested ? crossing_txn(crossing, (struct txn_args){.then = {&item, 1}}) : item);
    return true;
}

/* Returns false if an operation has missed a surrounding. Operations of the newest level cannot have an older one. */
static inline bool crossing_is_covered(bool prints)
{
    static const char *const names[] = {"rights", "fence", "lease", "key", "quota", "old level", "nesting"};
    static struct requests requests;
    size_t gaps = 0, succeeded = 0;
    requests_begin(&requests, 0, NULL, NULL);
    for (size_t i = 0; i < requests.all.count; i++) {
        const struct operation *operation = requests.all.items[i];
        bool waits = operation->kind == OPERATION_COMMAND && (operation->flags & OPERATION_WAITS);
        succeeded += crossed[operation->code].succeeded;
        if (prints && !crossed[operation->code].succeeded)
            printf("%s has never succeeded\n", operation->name);
        for (int with = 0; with < SURROUNDINGS; with++) {
            if (with == WITH_NESTING && !operation_in_txn(operation)) continue;
            if (with == WITH_OLD_LEVEL && operation->level == LEVEL_NEWEST) continue;
            if (crossed[operation->code].sent[with] && (!waits || crossed[operation->code].invalidated[with]))
                continue;
            if (prints) printf("%s was not crossed with: %s\n", operation->name, names[with]);
            gaps++;
        }
    }
    if (prints) printf("%zu of %zu operations have succeeded\n", succeeded, requests.all.count);
    return !gaps && succeeded * 10 >= requests.all.count * 9;
}

#undef DRAW
#undef ARENA
#undef ITEM

#endif
