/* See request.h. */
#include "api/zookeeper/request.h"

#include "api/zookeeper/jute.h"

enum { ACL_ENTRY_SIZE_MIN = 3 * JUTE_INT_SIZE };

static const unsigned restored_kinds[ZK_WATCH_LISTS] = {ZK_WATCH_DATA, ZK_WATCH_DATA, ZK_WATCH_CHILDREN,
                                                        ZK_WATCH_PERSISTENT, ZK_WATCH_RECURSIVE};
enum { CREATION_LIST = 1 };

/* The client's last zxid is ignored, because connecting is a write, after which this node is up to date. */
bool zk_connect_parse(struct slice frame, struct zk_connect_request *request)
{
    struct jute_reader in = {.rest = frame};
    int32_t version = jute_read_int(&in);
    jute_read_long(&in);
    *request = (struct zk_connect_request){.timeout_ms = jute_read_int(&in)};
    request->session = (uint64_t)jute_read_long(&in);
    struct slice password = jute_read_bytes(&in);
    if (password.size == ZK_PASSWORD_SIZE) memcpy(request->password, password.data, password.size);
    request->has_read_only_flag = in.rest.size > 0;
    return !in.failed && version == 0;
}

int32_t zk_frame_opcode(struct slice frame)
{
    struct jute_reader in = {.rest = frame};
    jute_read_int(&in);
    return jute_read_int(&in);
}

/* --- requests about one znode --- */

enum { DATA = 1, ACL = 2, MODE = 4, TTL = 8, VERSION = 16 };

/* The fields follow the path in the order of their bits. */
static const struct layout {
    int32_t opcode;
    enum znode_verb verb;
    unsigned fields;
    unsigned watch;  /* the kind of watch for which it has a flag */
    int32_t part_of; /* the kind of multi in which it may appear */
} layouts[] = {
    {ZK_GET_DATA, ZNODE_GET_DATA, 0, ZK_WATCH_DATA, ZK_MULTI_READ},
    {ZK_EXISTS, ZNODE_EXISTS, 0, ZK_WATCH_DATA, 0},
    {ZK_GET_CHILDREN, ZNODE_GET_CHILDREN, 0, ZK_WATCH_CHILDREN, ZK_MULTI_READ},
    {ZK_GET_CHILDREN2, ZNODE_GET_CHILDREN, 0, ZK_WATCH_CHILDREN, 0},
    {ZK_SET_DATA, ZNODE_SET_DATA, DATA | VERSION, 0, ZK_MULTI},
    {ZK_CREATE, ZNODE_CREATE, DATA | ACL | MODE, 0, ZK_MULTI},
    {ZK_CREATE2, ZNODE_CREATE, DATA | ACL | MODE, 0, ZK_MULTI},
    {ZK_CREATE_CONTAINER, ZNODE_CREATE, DATA | ACL | MODE, 0, ZK_MULTI},
    {ZK_CREATE_TTL, ZNODE_CREATE, DATA | ACL | MODE | TTL, 0, ZK_MULTI},
    {ZK_DELETE, ZNODE_DELETE, VERSION, 0, ZK_MULTI},
    {ZK_CHECK, ZNODE_CHECK, VERSION, 0, ZK_MULTI},
    {ZK_GET_ACL, ZNODE_GET_ACL, 0, 0, 0},
    {ZK_SET_ACL, ZNODE_SET_ACL, ACL | VERSION, 0, 0},
    {ZK_GET_EPHEMERALS, ZNODE_GET_EPHEMERALS, 0, 0, 0},
    {ZK_COUNT_DESCENDANTS, ZNODE_COUNT_BELOW, 0, 0, 0},
};

static const struct layout *layout_of(int32_t opcode)
{
    for (size_t i = 0; i < sizeof layouts / sizeof *layouts; i++)
        if (layouts[i].opcode == opcode) return &layouts[i];
    return NULL;
}

static struct list read_acl(struct jute_reader *in, struct arena *arena)
{
    size_t count = jute_read_count(in, ACL_ENTRY_SIZE_MIN);
    struct znode_acl *acl = count ? arena_alloc(arena, count * sizeof *acl) : NULL;
    for (size_t i = 0; i < count; i++) {
        acl[i].permissions = (uint32_t)jute_read_int(in);
        acl[i].scheme = jute_read_bytes(in);
        acl[i].id = jute_read_bytes(in);
    }
    return (struct list){acl, count};
}

/* Returns the kind of watch that the request sets, or 0. */
static unsigned read_fields(const struct layout *layout, struct jute_reader *in, struct arena *arena,
                            struct znode_request *request)
{
    *request = (struct znode_request){.verb = layout->verb, .path = jute_read_bytes(in)};
    if (layout->fields & DATA) {
        request->data = jute_read_bytes(in);
        request->null_data = !request->data.data;
    }
    if (layout->fields & ACL) request->acl = read_acl(in, arena);
    if (layout->fields & MODE) request->mode = (uint32_t)jute_read_int(in);
    int64_t ttl_ms = layout->fields & TTL ? jute_read_long(in) : 0;
    request->ttl_ms = ttl_ms > 0 ? (uint64_t)ttl_ms : 0;
    if (layout->fields & VERSION) request->version = jute_read_int(in);
    return layout->watch && jute_read_bool(in) ? layout->watch : 0;
}

/* --- multi --- */

/* Returns the number of parts, and stores them unless the arrays are NULL. */
static size_t read_parts(struct jute_reader *in, int32_t multi, struct arena *arena,
                         struct znode_request *parts, int32_t *opcodes)
{
    for (size_t count = 0;; count++) {
        struct znode_request unused;
        const struct layout *layout = layout_of(jute_read_int(in));
        bool done = jute_read_bool(in);
        jute_read_int(in);
        if (done) return count;
        if (!layout || layout->part_of != multi) in->failed = true;
        if (in->failed) return 0;
        read_fields(layout, in, arena, parts ? &parts[count] : &unused);
        if (opcodes) opcodes[count] = layout->opcode;
    }
}

static enum zk_error read_multi(struct jute_reader *in, struct arena *arena, struct zk_request *request)
{
    struct jute_reader again = *in;
    size_t count = read_parts(in, request->opcode, arena, NULL, NULL);
    request->znode.verb = request->opcode == ZK_MULTI ? ZNODE_MULTI : ZNODE_MULTI_READ;
    if (count > ZNODE_PARTS_MAX) return ZK_BAD_ARGUMENTS;
    if (!count) return ZK_OK;
    struct znode_request *parts = arena_alloc(arena, count * sizeof *parts);
    int32_t *opcodes = arena_alloc(arena, count * sizeof *opcodes);
    read_parts(&again, request->opcode, arena, parts, opcodes);
    request->znode.parts = (struct list){parts, count};
    request->part_opcodes = opcodes;
    return ZK_OK;
}

/* --- watches --- */

static enum zk_error read_added_watch(struct jute_reader *in, struct zk_request *request)
{
    request->znode.verb = ZNODE_MAY_WATCH;
    request->znode.path = request->path = jute_read_bytes(in);
    int32_t mode = jute_read_int(in);
    request->watch = mode ? ZK_WATCH_RECURSIVE : ZK_WATCH_PERSISTENT;
    return mode == 0 || mode == 1 ? ZK_OK : ZK_MARSHALLING_ERROR;
}

static void read_restored_watch(struct jute_reader *in, struct zk_request *request)
{
    request->znode.verb = ZNODE_PROBE;
    request->znode.path = request->path = jute_read_bytes(in);
    int32_t list = jute_read_int(in);
    request->watch = restored_kinds[list];
    request->awaits_creation = list == CREATION_LIST;
    request->seen_zxid = jute_read_long(in);
}

static enum zk_error read_checked_watches(struct jute_reader *in, struct zk_request *request)
{
    static const unsigned kinds[] = {
        0, ZK_WATCH_CHILDREN, ZK_WATCH_DATA, ZK_WATCH_ANY, ZK_WATCH_PERSISTENT, ZK_WATCH_RECURSIVE};
    request->path = jute_read_bytes(in);
    uint32_t type = (uint32_t)jute_read_int(in);
    request->checked_watches = type < sizeof kinds / sizeof *kinds ? kinds[type] : 0;
    return request->checked_watches ? ZK_OK : ZK_MARSHALLING_ERROR;
}

/* --- any request --- */

static enum zk_error read_body(struct jute_reader *in, struct arena *arena, struct zk_request *request)
{
    const struct layout *layout = layout_of(request->opcode);
    if (layout && request->opcode != ZK_CHECK) {
        request->watch = read_fields(layout, in, arena, &request->znode);
        request->path = request->znode.path;
        return ZK_OK;
    }
    switch (request->opcode) {
    case ZK_MULTI:
    case ZK_MULTI_READ:
        return read_multi(in, arena, request);
    case ZK_CLOSE:
        request->znode.verb = ZNODE_CLOSE;
        return ZK_OK;
    case ZK_SYNC:
        request->path = jute_read_bytes(in);
        return ZK_OK;
    case ZK_ADD_WATCH:
        return read_added_watch(in, request);
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        return read_checked_watches(in, request);
    case ZK_RESTORE_WATCH:
        read_restored_watch(in, request);
        return ZK_OK;
    case ZK_AUTH:
        jute_read_int(in);
        request->scheme = jute_read_bytes(in);
        request->credential = jute_read_bytes(in);
        return ZK_OK;
    case ZK_SASL:
        request->credential = jute_read_bytes(in);
        return ZK_OK;
    case ZK_SET_WATCHES:
    case ZK_PING:
    case ZK_WHO_AM_I:
        return ZK_OK;
    case ZK_OVERSIZED:
        return ZK_BAD_ARGUMENTS;
    default:
        return ZK_UNIMPLEMENTED;
    }
}

/* A client sets a quota by creating znodes. Nothing would enforce it. */
static bool sets_quota(const struct znode_request *request)
{
    const struct znode_request *parts = request->parts.items;
    for (size_t i = 0; i < request->parts.count; i++)
        if (sets_quota(&parts[i])) return true;
    return request->verb == ZNODE_CREATE && slice_starts_with(request->path, SLICE("/zookeeper/quota/"));
}

void zk_request_reject(struct zk_request *request, enum zk_error error)
{
    request->rejection = error;
    request->znode = (struct znode_request){.verb = ZNODE_NOTHING};
}

void zk_request_parse(struct slice frame, struct arena *arena, struct zk_request *request)
{
    struct jute_reader in = {.rest = frame};
    *request = (struct zk_request){.size = JUTE_INT_SIZE + frame.size, .znode.verb = ZNODE_NOTHING};
    request->xid = jute_read_int(&in);
    request->opcode = jute_read_int(&in);
    enum zk_error error = read_body(&in, arena, request);
    request->sets_quota = sets_quota(&request->znode);
    if (request->sets_quota) error = ZK_UNIMPLEMENTED;
    if (in.failed) error = ZK_MARSHALLING_ERROR;
    if (error) zk_request_reject(request, error);
    if (request->watch && (error || !znode_path_is_valid(request->path))) request->watch = 0;
}
