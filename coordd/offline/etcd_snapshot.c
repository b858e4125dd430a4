/* etcd's buckets:
 *     key    revision, and 't' for a deletion -> KeyValue
 *     lease  ID -> Lease
 *     meta   name -> the compacted revision, or the version of the format
 * A revision is two big-endian numbers with '_' between them. The second orders the changes of one revision. */
#include "coordd/offline/etcd_snapshot.h"

#include "api/etcd/schema.h"
#include "base/failure.h"
#include "coord/primitive/kv/kv_import.h"

#include <openssl/evp.h>
#include <unistd.h>

enum { REVISION_SIZE = 17, NEWEST_MINOR_VERSION = 7 };

bool etcd_snapshot_hash(int fd, uint64_t end, uint8_t hash[ETCD_SNAPSHOT_HASH])
{
    static uint8_t chunk[256 * 1024];
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    bool good = digest && EVP_DigestInit_ex(digest, EVP_sha256(), NULL);
    for (uint64_t at = 0; good && at < end; at += sizeof chunk) {
        size_t part = end - at < sizeof chunk ? end - at : sizeof chunk;
        good = pread(fd, chunk, part, (off_t)at) == (ssize_t)part && EVP_DigestUpdate(digest, chunk, part);
    }
    good = good && EVP_DigestFinal_ex(digest, hash, NULL);
    EVP_MD_CTX_free(digest);
    return good;
}

uint64_t etcd_snapshot_fingerprint(int fd, uint64_t size)
{
    uint8_t hash[ETCD_SNAPSHOT_HASH], stored[ETCD_SNAPSHOT_HASH];
    uint64_t end = size - sizeof hash, fingerprint;
    if (size % ETCD_SNAPSHOT_BLOCK != sizeof hash || !etcd_snapshot_hash(fd, end, hash) ||
        pread(fd, stored, sizeof stored, (off_t)end) != sizeof stored ||
        memcmp(stored, hash, sizeof hash) != 0)
        return 0;
    memcpy(&fingerprint, hash, sizeof fingerprint);
    return fingerprint | 1;
}

struct reading {
    struct etcd_snapshot *snapshot;
    struct kv_import import;
    struct arena decoded;
    uint64_t compacted;
};

#define FAIL(reading, ...) FAILURE((reading)->snapshot->fault, sizeof(reading)->snapshot->fault, __VA_ARGS__)

static const void *decode(struct reading *reading, const struct etcd_type *type, struct slice bytes)
{
    struct etcd_decode_error error;
    arena_reset(&reading->decoded);
    return etcd_decode_protobuf(type, bytes, &reading->decoded, &error);
}

/* etcd completes a scheduled compaction when it starts, so that counts like a finished one. */
static bool take_meta(void *context, struct slice name, struct slice value)
{
    struct reading *reading = context;
    uint64_t revision;
    if (slice_is(name, "storageVersion")) {
        bool known = slice_take_number(&value, 9) == 3 && slice_take_any(&value, ".") &&
                     slice_take_number(&value, 9) <= NEWEST_MINOR_VERSION;
        return known || FAIL(reading, "has a newer format than that of etcd 3.7; downgrade etcd to 3.7 and "
                                      "save a new snapshot, or copy the keys with `etcdctl make-mirror`");
    }
    if (!slice_is(name, "scheduledCompactRev") && !slice_is(name, "finishedCompactRev")) return true;
    if (!take_u64be(&value, &revision)) return false;
    if (revision > reading->compacted) reading->compacted = revision;
    return revision <= KV_IMPORT_REVISION_MAX ||
           FAIL(reading, "has a revision above 2^43, which is too high");
}

static const struct etcd_field lease_fields[] = {
    {"ID", 1, offsetof(struct stored_lease, id), .kind = ETCD_KIND_INT64},
    {"TTL", 2, offsetof(struct stored_lease, ttl_s), .kind = ETCD_KIND_INT64},
};
const struct etcd_type etcd_stored_lease_type = {"Lease", sizeof(struct stored_lease), lease_fields, 2};

static bool fail_lease(struct reading *reading, uint64_t id, const char *problem)
{
    return FAIL(reading, "cannot be imported: the lease %016llx %s", (unsigned long long)id, problem);
}

static bool take_lease(void *context, struct slice key, struct slice value)
{
    (void)key;
    struct reading *reading = context;
    const struct stored_lease *lease = decode(reading, &etcd_stored_lease_type, value);
    if (!lease) return false;
    const char *problem = kv_import_lease(&reading->import, (uint64_t)lease->id, lease->ttl_s);
    return problem ? fail_lease(reading, (uint64_t)lease->id, problem)
                   : reading->snapshot->progress(reading->snapshot->context);
}

static bool fail_key(struct reading *reading, struct slice key, const char *problem)
{
    struct buffer quoted = {0};
    etcd_snapshot_quote(&quoted, key);
    (void)FAIL(reading, "cannot be imported: the key %.*s %s", SLICE_ARGS(buffer_slice(&quoted)), problem);
    buffer_free(&quoted);
    return false;
}

static bool take_change(void *context, struct slice revision, struct slice value)
{
    struct reading *reading = context;
    const struct etcd_key_value *pair = decode(reading, &etcd_key_value_type, value);
    bool deleted = revision.size == REVISION_SIZE + 1 && revision.data[REVISION_SIZE] == 't';
    if (!pair || (!deleted && revision.size != REVISION_SIZE)) return false;
    struct kv_version change = {.create_revision = (uint64_t)pair->create_revision,
                                .version = (uint64_t)pair->version,
                                .lease_alias = (uint64_t)pair->lease,
                                .deleted = deleted,
                                .value = pair->value};
    take_u64be(&revision, &change.revision);
    /* `etcdutl snapshot restore --bump-revision` leaves an empty record at the compacted revision. */
    if (!value.size && change.revision <= reading->compacted) return true;
    if (!deleted && (uint64_t)pair->mod_revision != change.revision) return false;
    const char *problem = kv_import_change(&reading->import, pair->key, &change);
    return problem ? fail_key(reading, pair->key, problem)
                   : reading->snapshot->progress(reading->snapshot->context);
}

static bool read_bucket(struct reading *reading, const char *name, bolt_visitor *visit)
{
    enum bolt_result result = bolt_each(&reading->snapshot->bolt, name, visit, reading);
    if (result == BOLT_NO_BUCKET)
        return FAIL(reading, "is not an etcd snapshot: it has no bucket \"%s\"", name);
    if (result == BOLT_FAILED && !*reading->snapshot->fault)
        return FAIL(reading, "is damaged in the bucket \"%s\"; save a snapshot of another etcd member", name);
    return result == BOLT_DONE;
}

static bool read_all(struct reading *reading, struct rows *rows, struct arena *arena)
{
    struct etcd_snapshot *snapshot = reading->snapshot;
    struct kv_import *import = &reading->import;
    uint64_t lease = 0;
    if (!read_bucket(reading, "meta", take_meta)) return false;
    kv_import_begin(import, rows, arena, reading->compacted, snapshot->time_ms);
    if (!read_bucket(reading, "lease", take_lease) || !read_bucket(reading, "key", take_change)) return false;
    const char *problem = kv_import_end(import, &lease);
    snapshot->revision = import->apply.index;
    snapshot->floor = events_floor(rows);
    snapshot->keys = kv_space(&import->apply).keys;
    snapshot->leases = import->leases;
    if (problem) return fail_lease(reading, lease, problem);
    return etcd_snapshot_import_access(snapshot, rows) ||
           FAIL(reading, "is damaged in its users or roles; save a snapshot of another etcd member");
}

bool etcd_snapshot_import(struct etcd_snapshot *snapshot, struct rows *rows)
{
    struct reading reading = {.snapshot = snapshot};
    struct arena arena = {0};
    bool good = read_all(&reading, rows, &arena);
    arena_free(&arena);
    arena_free(&reading.decoded);
    return good;
}
