/* Each command with OPERATION_GROWS is a kind. Its arguments are generated, unless a table here names it. */
#include "tests/scale/kinds.h"

#include "base/min_max.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "tests/scale/cluster.h"
#include "tests/support/calls.h"

enum { KINDS_MAX = 256, BATCH = 128 };

#define ACL "'acl':[{'permissions':31,'scheme':'world','id':'anyone'}]"
#define ZNODE(mode) "{'session':'%','connection':$,'requests':[{'verb':'create','path':'/o#'," ACL mode "}]}"
#define SESSION "{'timeout':3600000,'password':'p','client':'c'}"
#define JWK "{'kty':'OKP','crv':'Ed25519','x':'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'}"

static void add_retry_key(struct call *call, size_t number)
{
    struct operation_item *item = arena_alloc(&call->arena, sizeof *item);
    struct guarded_args *guard = arena_alloc(&call->arena, sizeof *guard);
    *item = (struct operation_item){call->request.operation, call->request.args};
    *guard = (struct guarded_args){.retry_key = arena_printf(&call->arena, "%zu-key", number),
                                   .operation = {item, 1}};
    call->request.guard = guard;
}

static void set_alias(struct call *call, size_t number)
{
    uint64_t alias = number + 1;
    const struct record *shape = call->request.operation->args;
    for (const struct field *field = shape->fields; field < shape->fields + shape->field_count; field++)
        if (strcmp(field->name, "alias") == 0)
            memcpy((char *)call->request.args + field->offset, &alias, sizeof alias);
}

static const struct kind written[] = {
    {"keys", "kv.put", .arguments = "{'key':'o#'}"},
    {"keys with a TTL", "kv.put", .arguments = "{'key':'o#','ttl':'7d'}"},
    {"keys of shared leases", "kv.put", "{'key':'o#','lease':'%'}", "lease.create",
     .first_arguments = "{'ttl':'1d'}"},
    {"idempotency keys", "counter.add", "{'name':'c'}", .adjust = add_retry_key},
    {"counters", "counter.add", .arguments = "{'name':'o#','ttl':'1d'}"},
    {"rate limiters", "limit.take", .arguments = "{'name':'o#','rate':1,'per':'1d'}"},
    {"breakers", "breaker.put", "{'name':'o#'}", .limit = 10000},
    {"leases", "lease.create", .arguments = "{'ttl':'1d'}"},
    {"etcd's leases", "lease.create", "{'ttl':'1d'}", .adjust = set_alias},
    {"leases with actions", "lease.create",
     .arguments = "{'ttl':'1d','on_expire':[{'op':'kv.delete','key':'k'}]}"},
    {"guards", "guard.put", .arguments = "{'prefix':'o#/','lock':'l'}"},
    {"tasks", "queue.enqueue", .arguments = "{'queue':'q'}"},
    {"delayed tasks in groups", "queue.enqueue",
     .arguments = "{'queue':'q','group':'o#','key':'o#','delay':'1d'}"},
    {"paused task groups", "queue.patch_group", "{'queue':'q','group':'o#','paused':true}", "queue.put",
     .first_arguments = "{'queue':'q'}"},
    {"claimed tasks", "txn",
     .arguments =
         "{'then':[{'op':'queue.enqueue','queue':'q'},{'op':'queue.claim','queue':'q','ttl':'1h'}]}"},
    {"schedules", "schedule.put", "{'schedule':'o#','queue':'q','every':'1d'}", .limit = 10000},
    {"members of one group", "group.join", "{'group':'g','id':'o#','ttl':'1h'}", "group.put",
     .first_arguments = "{'group':'g','max_members':1000000}", .limit = 465000},
    {"members of many groups", "group.join", "{'group':'o#','id':'m','ttl':'1h'}", .limit = 250000},
    {"broadcasts", "txn",
     .arguments =
         "{'then':[{'op':'group.put','group':'o#'},{'op':'group.broadcast','group':'o#','name':'b'}]}"},
    {"barriers", "barrier.enter", .arguments = "{'name':'o#','id':'a','parties':1,'ttl':'1h'}"},
    {"issuers", "issuer.put", .arguments = "{'name':'o#','issuer':'o#','audience':'a','keys':[" JWK "]}"},
    {"quotas", "quota.put", .arguments = "{'name':'o#','paths':['/kv/o#/*'],'max_bytes':1000000}"},
    {"znodes", "znode.write", ZNODE(""), "znode.connect", .first_arguments = SESSION},
    {"ZooKeeper sessions", "znode.connect", .arguments = SESSION, .limit = 200000},
    {"etcd's users", "etcd.user_add", .arguments = "{'user':'o#'}"},
    {"etcd's roles", "etcd.role_add", .arguments = "{'role':'o#'}"},
};

/* These commands only change objects, or another kind covers theirs. */
static const char *const without_kind[] = {
    "lock.acquire_many",  "lock.take",     "group.broadcast",  "election.proclaim", "election.take",
    "queue.enqueue_many", "queue.patch",   "schedule.run",     "schedule.patch",    "group.patch",
    "counter.set",        "breaker.patch", "znode.import_add", "etcd.user_grant",   "etcd.role_grant"};
/* The commands of these primitives create no objects. */
static const char *const without_objects[] = {"wait", "cluster", "journal", "history"};

/* --- listing the kinds --- */

static bool is_among(const char *name, const char *const *names, size_t count)
{
    while (count && strcmp(name, names[count - 1]) != 0) count--;
    return count;
}
#define IS_AMONG(name, names) is_among(name, names, sizeof(names) / sizeof *(names))

/* Every required name is unique, and the object lives as long as it can. */
static const char *generate_arguments(const struct record *shape, struct arena *arena)
{
    enum { DAY_MS = 86400 * 1000 };
    struct slice json = SLICE("");
    for (const struct field *field = shape->fields; field < shape->fields + shape->field_count; field++) {
        bool is_duration = field->type == FIELD_DURATION;
        bool is_lifetime = is_duration && (!strcmp(field->name, "ttl") || !strcmp(field->name, "timeout"));
        if (!(field->flags & FIELD_REQUIRED) && !is_lifetime) continue;
        uint64_t number =
            is_duration ? lesser(field->max ? field->max : DAY_MS, DAY_MS) : larger(field->min, 1);
        struct slice value = field->type == FIELD_TEXTS ? SLICE("['o#']") : SLICE("'o#'");
        if (field->type <= FIELD_DURATION) value = arena_printf(arena, "%llu", (unsigned long long)number);
        json = arena_printf(arena, "%.*s%s'%s':%.*s", SLICE_ARGS(json), json.size ? "," : "", field->name,
                            SLICE_ARGS(value));
    }
    return (const char *)arena_printf(arena, "{%.*s}", SLICE_ARGS(json)).data;
}

/* Returns the number of the operation's kinds. */
static size_t add_kinds(const struct operation *operation, struct kind *kinds, struct arena *arena)
{
    size_t count = 0;
    for (size_t i = 0; i < sizeof written / sizeof *written; i++)
        if (!strcmp(written[i].operation, operation->name)) kinds[count++] = written[i];
    if (!count && (operation->flags & OPERATION_GROWS) && !IS_AMONG(operation->name, without_kind))
        kinds[count++] = (struct kind){operation->name, operation->name,
                                       .arguments = generate_arguments(operation->args, arena)};
    return count;
}

const struct kind *kinds_list(struct arena *arena)
{
    struct kind *kinds = arena_alloc(arena, KINDS_MAX * sizeof *kinds);
    size_t count = 0;
    for (const struct primitive *const *each = primitives; *each; each++) {
        size_t before = count;
        bool has_commands = false;
        for (size_t i = 0; i < (*each)->operation_count; i++) {
            const struct operation *operation = &(*each)->operations[i];
            if (operation->kind != OPERATION_COMMAND || !operation->may) continue;
            has_commands = true;
            CHECK(count + sizeof written / sizeof *written < KINDS_MAX);
            count += add_kinds(operation, kinds + count, arena);
        }
        if (has_commands && count == before && !IS_AMONG((*each)->name, without_objects))
            fatal("the primitive %s has no kind of object; add one to " __FILE__, (*each)->name);
    }
    return kinds;
}

/* --- creating objects --- */

static struct call *new_call(const char *operation, const char *arguments, size_t number,
                             uint64_t first_index)
{
    struct buffer json = {0};
    for (const char *at = arguments; *at; at++)
        if (*at == '#')
            buffer_printf(&json, "%08zu", number);
        else if (*at == '$')
            buffer_printf(&json, "%llu", (unsigned long long)first_index);
        else if (*at == '%')
            buffer_printf(&json, "L%llx", (unsigned long long)first_index << LEASE_ENTRY_BITS);
        else
            buffer_add_byte(&json, *at == '\'' ? '"' : (uint8_t)*at);
    struct call *call = cluster_new_call(operation, buffer_slice(&json));
    buffer_free(&json);
    return call;
}

/* Returns the log index of the last response. */
static uint64_t run(struct call_chain calls)
{
    uint64_t index = 0;
    for (struct call *call = cluster_call(calls).first, *next; call; call = next) {
        next = call->link.next;
        if (outcome_facts(call->response.outcome)->status >= 300)
            fatal("%s failed with %s (%.*s); specify its arguments in " __FILE__,
                  call->request.operation->name, outcome_facts(call->response.outcome)->code,
                  SLICE_ARGS(call->response.detail));
        index = call->response.revision;
        call_free(call);
    }
    return index;
}

void kind_create(const struct kind *kind, size_t count)
{
    for (size_t number = 0; number < count;) {
        struct call_chain calls = {0};
        uint64_t first_index = 0;
        if (kind->first_operation)
            first_index = run(one_call(new_call(kind->first_operation, kind->first_arguments, number, 0)));
        for (size_t end = lesser(count, number + BATCH); number < end; number++) {
            struct call *call = new_call(kind->operation, kind->arguments, number, first_index);
            if (kind->adjust) kind->adjust(call, number);
            CHAIN_APPEND(&calls, call, link);
        }
        run(calls);
    }
}

void kind_pad_log(uint64_t entries)
{
    static const struct kind nothing = {"nothing", "txn", .arguments = "{}"};
    if (entries > cluster_applied()) kind_create(&nothing, entries - cluster_applied());
}
