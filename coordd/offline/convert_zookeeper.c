/* The directory has one file, version-2/snapshot.ZXID. A snapshot consists of a header, the sessions, a table of
 * the distinct ACLs, the znodes with parents first, and an Adler-32 checksum. */
#include "coordd/offline/convert_zookeeper.h"

#include "api/zookeeper/jute.h"
#include "base/failure.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/min_max.h"
#include "coord/primitive/znode/znode_transfer.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>
#include <zlib.h>

enum { SNAPSHOT_VERSION = 2, FLUSH_BYTES = 256 * 1024 };
/* ZooKeeper's default limit applies to a whole request, which also contains the znode's path. */
enum { DEFAULT_MAXBUFFER = 0xfffff, REQUEST_OVERHEAD = 2 * ZNODE_PATH_MAX };
/* ZooKeeper stores the kind of these znodes in place of the owner's session ID. */
#define CONTAINER_OWNER (UINT64_C(0x80) << 56)
#define TTL_OWNER (UINT64_C(0xff) << 56)

struct known_acl {
    struct slice encoded;
    int64_t number;
};

struct snapshot {
    struct rows *rows;
    FILE *file;
    uLong checksum;
    struct buffer out, acl, acl_table;
    struct map acls; /* By the hash of the encoding, or the next free key after it. */
    struct arena acl_arena;
    uint64_t znodes, ttl_znodes;
    size_t largest_data;
};

static bool flush(struct snapshot *snapshot)
{
    size_t size = snapshot->out.size;
    snapshot->out.size = 0;
    snapshot->checksum = adler32_z(snapshot->checksum, snapshot->out.data, size);
    return fwrite(snapshot->out.data, 1, size, snapshot->file) == size;
}

/* Adds the ACL to the table if it is new. */
static int64_t acl_number(struct snapshot *snapshot, struct list acl)
{
    const struct znode_acl *entries = acl.items;
    snapshot->acl.size = 0;
    jute_write_int(&snapshot->acl, (int32_t)acl.count);
    for (size_t i = 0; i < acl.count; i++) {
        jute_write_int(&snapshot->acl, (int32_t)entries[i].permissions);
        jute_write_bytes(&snapshot->acl, entries[i].scheme);
        jute_write_bytes(&snapshot->acl, entries[i].id);
    }
    struct slice encoded = buffer_slice(&snapshot->acl);
    uint64_t key = hash_bytes(HASH_BEGIN, encoded) / 2 + 1;
    struct known_acl *known;
    for (; (known = map_get(&snapshot->acls, key)); key++)
        if (slice_equal(known->encoded, encoded)) return known->number;
    known = arena_alloc(&snapshot->acl_arena, sizeof *known);
    *known = (struct known_acl){arena_copy(&snapshot->acl_arena, encoded), (int64_t)snapshot->acls.count + 1};
    map_put(&snapshot->acls, key, known);
    jute_write_long(&snapshot->acl_table, known->number);
    buffer_add_slice(&snapshot->acl_table, encoded);
    return known->number;
}

static bool survey_znode(struct snapshot *snapshot, const struct znode_copy *znode)
{
    acl_number(snapshot, znode->acl);
    snapshot->znodes++;
    snapshot->largest_data = larger(snapshot->largest_data, znode->data.size);
    snapshot->ttl_znodes += znode->kind == ZNODE_IS_TTL;
    return true;
}

static uint64_t stored_owner(const struct znode_copy *znode)
{
    if (znode->kind == ZNODE_IS_TTL) return TTL_OWNER | znode->ttl_ms;
    return znode->kind == ZNODE_IS_CONTAINER ? CONTAINER_OWNER : 0;
}

static bool write_znode(struct snapshot *snapshot, const struct znode_copy *znode)
{
    struct buffer *out = &snapshot->out;
    jute_write_bytes(out, slice_is(znode->path, "/") ? SLICE("") : znode->path);
    if (znode->null_data)
        jute_write_null(out);
    else
        jute_write_bytes(out, znode->data);
    jute_write_long(out, acl_number(snapshot, znode->acl));
    jute_write_long(out, (int64_t)znode->stat.czxid);
    jute_write_long(out, (int64_t)znode->stat.mzxid);
    jute_write_long(out, (int64_t)znode->stat.ctime_ms);
    jute_write_long(out, (int64_t)znode->stat.mtime_ms);
    jute_write_int(out, (int32_t)znode->stat.version);
    jute_write_int(out, (int32_t)znode->sequence);
    jute_write_int(out, (int32_t)znode->stat.aversion);
    jute_write_long(out, (int64_t)stored_owner(znode));
    jute_write_long(out, (int64_t)znode->stat.pzxid);
    return out->size < FLUSH_BYTES || flush(snapshot);
}

static bool each_znode(struct snapshot *snapshot, bool (*visit)(struct snapshot *, const struct znode_copy *))
{
    struct arena arena = {0};
    struct long_key cursor = {0};
    struct znode_copy znode;
    bool good = true;
    for (; good && znode_walk(snapshot->rows, &arena, &cursor, &znode); arena_reset(&arena))
        good = znode.kind == ZNODE_IS_EPHEMERAL || visit(snapshot, &znode);
    arena_free(&arena);
    return good;
}

static bool write_snapshot(struct snapshot *snapshot)
{
    struct buffer *out = &snapshot->out;
    each_znode(snapshot, survey_znode);
    buffer_add_text(out, "ZKSN");
    jute_write_int(out, SNAPSHOT_VERSION);
    jute_write_long(out, -1); /* database ID */
    jute_write_int(out, 0);   /* sessions */
    jute_write_int(out, (int32_t)snapshot->acls.count);
    buffer_add_slice(out, buffer_slice(&snapshot->acl_table));
    if (!each_znode(snapshot, write_znode)) return false;
    jute_write_bytes(out, SLICE("/"));
    if (!flush(snapshot)) return false;
    jute_write_long(out, (int64_t)snapshot->checksum);
    jute_write_bytes(out, SLICE("/"));
    return flush(snapshot);
}

static FILE *create_file(const char *directory, uint64_t zxid)
{
    char path[PATH_MAX + 64];
    snprintf(path, sizeof path, "%s/version-2", directory);
    if (mkdir(directory, 0700) != 0 || mkdir(path, 0700) != 0) return NULL;
    snprintf(path, sizeof path, "%s/version-2/snapshot.%" PRIx64, directory, zxid);
    return fopen(path, "wxe");
}

static void describe(const struct snapshot *snapshot, const struct znode_totals *totals,
                     struct buffer *report)
{
    buffer_printf(
        report,
        "Wrote %" PRIu64 " znodes.\nLeft out: sessions (%" PRIu64 "), ephemeral znodes (%" PRIu64 "), access "
        "policies, quotas, and all data other than znodes, such as keys and queues.\n"
        "Copy version-2 into the dataDir of every ZooKeeper server, after moving the old version-2 out of "
        "both dataDir and dataLogDir.\n"
        "That replaces all znodes of the ensemble. If other applications still use it, set up a new one.\n",
        snapshot->znodes, totals->sessions, totals->ephemerals);
    if (snapshot->ttl_znodes)
        buffer_printf(report,
                      "Set extendedTypesEnabled=true in zoo.cfg, or ZooKeeper treats the TTL znodes (%" PRIu64
                      ") as ephemeral and may delete them.\n",
                      snapshot->ttl_znodes);
    if (snapshot->largest_data + REQUEST_OVERHEAD > DEFAULT_MAXBUFFER)
        buffer_printf(report,
                      "The largest znode has %zu bytes. Start ZooKeeper and its clients with "
                      "-Djute.maxbuffer=%zu or more, or they may fail to load it.\n",
                      snapshot->largest_data, snapshot->largest_data + REQUEST_OVERHEAD);
}

bool convert_to_zookeeper(struct conversion *conversion)
{
    struct znode_totals totals = znode_totals_of(conversion->rows);
    if (totals.import || !totals.znodes)
        return FAILURE(conversion->error, sizeof conversion->error, "the backup %s",
                       totals.import ? "was taken during an import from ZooKeeper, so its tree is incomplete"
                                     : "contains no znodes");
    /* ZooKeeper reads the upper half of a zxid as an epoch. A new epoch leaves it the whole lower half. */
    uint64_t zxid = ((totals.zxid >> 32) + 1) << 32;
    struct snapshot snapshot = {.rows = conversion->rows, .checksum = adler32(0, NULL, 0)};
    snapshot.file = create_file(conversion->output, zxid);
    bool written = snapshot.file && write_snapshot(&snapshot);
    if (snapshot.file && fclose(snapshot.file) != 0) written = false;
    if (written)
        describe(&snapshot, &totals, &conversion->report);
    else
        snprintf(conversion->error, sizeof conversion->error, "cannot write the snapshot: %s",
                 strerror(errno));
    buffer_free(&snapshot.out);
    buffer_free(&snapshot.acl);
    buffer_free(&snapshot.acl_table);
    map_free(&snapshot.acls);
    arena_free(&snapshot.acl_arena);
    return written;
}
