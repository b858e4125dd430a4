/* Writes a backup as a snapshot of etcd. etcd_snapshot.c describes the buckets. The file names no storage version,
 * like those of etcd 3.4, so every later etcd accepts it. */
#include "api/etcd/auth_messages.h"
#include "base/failure.h"
#include "coord/lease/lease_dormant.h"
#include "coord/primitive/kv/kv.h"
#include "coordd/offline/bolt_writer.h"
#include "coordd/offline/convert.h"
#include "coordd/offline/etcd_snapshot.h"
#include "storage/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

struct output {
    struct apply reading;
    struct bolt_writer *bolt;
    struct buffer value;
    uint64_t revision, compacted;
    uint64_t last_revision,
        changes; /* The newest revision that was written, and the number of its changes. */
    uint64_t leases, users, roles;
    bool authenticates;
};

static void put_message(struct output *out, struct slice key, const struct etcd_type *type,
                        const void *message)
{
    out->value.size = 0;
    etcd_encode_protobuf(type, message, &out->value);
    bolt_writer_put(out->bolt, key, buffer_slice(&out->value));
}

static struct key big_endian(uint64_t number)
{
    struct key key = {.size = 0};
    key_number(&key, number);
    return key;
}

static struct key revision_key(uint64_t revision, uint64_t change)
{
    struct key key = big_endian(revision);
    key_byte(&key, '_');
    key_number(&key, change);
    return key;
}

/* --- users and roles --- */

/* Without root, no client could administer an etcd that requires authentication. */
static void write_auth(struct output *out)
{
    struct rows *rows = out->reading.rows;
    struct token_row root;
    struct key revision = big_endian(access_revision(rows) + 1);
    out->authenticates = (access_is_on(rows) || access_is_on_for_etcd(rows)) &&
                         etcd_user_load(&out->reading, SLICE(ETCD_ROOT), &root) &&
                         etcd_has_role(root.policies, SLICE(ETCD_ROOT));
    bolt_writer_put(out->bolt, SLICE("authEnabled"), out->authenticates ? SLICE("\1") : SLICE("\0"));
    bolt_writer_put(out->bolt, SLICE("authRevision"), key_slice(&revision));
}

static bool next_name(struct output *out, struct key *from, struct slice *name)
{
    struct slice key, value;
    arena_reset(out->reading.arena);
    if (!rows_next(out->reading.rows, from, 1, &key, &value)) return false;
    *name = arena_copy(out->reading.arena, slice_skip(key, 1));
    return true;
}

static void write_roles(struct output *out)
{
    struct key from = key_of(KEY_POLICY);
    struct policy_row row;
    for (struct slice name; next_name(out, &from, &name);) {
        if (!etcd_role_load(&out->reading, name, &row)) continue;
        struct etcd_auth_message role = {.role = etcd_name_of(name)};
        etcd_permissions_write(&role, row.permissions, out->reading.arena);
        put_message(out, role.role, &etcd_stored_role_type, &role);
        out->roles++;
    }
}

static void write_users(struct output *out)
{
    struct key from = key_of(KEY_TOKEN);
    struct token_row row;
    for (struct slice name; next_name(out, &from, &name);) {
        if (!etcd_user_load(&out->reading, name, &row)) continue;
        struct slice *roles = row.policies.items;
        for (size_t i = 0; i < row.policies.count; i++) roles[i] = etcd_name_of(roles[i]);
        struct etcd_auth_message user = {.user = etcd_name_of(name),
                                         .password_hash = row.password_hash,
                                         .options = &(struct etcd_user_options){!row.password_hash.size},
                                         .roles = {.items = roles, .count = row.policies.count}};
        put_message(out, user.user, &etcd_stored_user_type, &user);
        out->users++;
    }
}

/* --- keys --- */

static void write_change(struct output *out, uint64_t revision, bool deleted,
                         const struct etcd_key_value *pair)
{
    if (revision != out->last_revision) out->changes = 0;
    out->last_revision = revision;
    struct key key = revision_key(revision, out->changes++);
    if (deleted) key_byte(&key, 't');
    put_message(out, key_slice(&key), &etcd_key_value_type, pair);
}

/* One version can stand for two changes (invariants 5 and 6 of kv.h), and etcd needs both to count versions. */
static void write_version(struct output *out, struct slice key, uint64_t revision)
{
    struct kv_version version, before;
    struct etcd_key_value tombstone = {.key = key};
    CHECK(kv_version_of(&out->reading, key, revision, &version));
    struct etcd_key_value pair = {.key = key,
                                  .create_revision = (int64_t)version.create_revision,
                                  .mod_revision = (int64_t)revision,
                                  .version = (int64_t)version.version,
                                  .value = arena_copy(out->reading.arena, version.value),
                                  .lease = lease_shown(version.lease, version.lease_alias)};
    if (version.version == 1 && version.before && kv_facts_of(&out->reading, key, version.before, &before) &&
        !before.deleted)
        write_change(out, revision, true, &tombstone);
    if (version.version) write_change(out, revision, false, &pair);
    if (version.deleted) write_change(out, revision, true, &tombstone);
}

static void write_keys(struct output *out)
{
    struct rows *rows = out->reading.rows;
    struct long_key from;
    long_key_of(&from, KEY_VERSION);
    for (struct slice key, value; rows_next_long(rows, &from, 1, &key, &value);
         arena_reset(out->reading.arena)) {
        uint64_t revision;
        key = arena_copy(out->reading.arena, slice_skip(key, 1));
        CHECK(take_u64be(&key, &revision));
        write_version(out, key, revision);
    }
    uint64_t oldest = kv_oldest_revision(rows), mark = kv_compaction_mark(rows);
    out->compacted = oldest > mark ? oldest : mark;
    if (out->compacted > out->revision) out->revision = out->compacted;
    if (out->last_revision >= out->revision) return;
    /* No key shows the revision that clients have seen. This is how etcdutl's --bump-revision records one. */
    write_change(out, out->revision, false, &(struct etcd_key_value){0});
    out->compacted = out->revision;
}

static void write_meta(struct output *out)
{
    struct key compacted = revision_key(out->compacted, 0), index = big_endian(0);
    bolt_writer_put(out->bolt, SLICE("consistent_index"), key_slice(&index));
    if (!out->compacted) return;
    bolt_writer_put(out->bolt, SLICE("finishedCompactRev"), key_slice(&compacted));
    bolt_writer_put(out->bolt, SLICE("scheduledCompactRev"), key_slice(&compacted));
}

/* --- leases --- */

static int by_id(const void *a, const void *b)
{
    uint64_t first = (uint64_t)((const struct stored_lease *)a)->id,
             second = (uint64_t)((const struct stored_lease *)b)->id;
    return (first > second) - (first < second);
}

/* A lease that has ended may still have keys, which etcd deletes when the shortest TTL has passed. */
static void write_leases(struct output *out)
{
    struct buffer all = {0};
    struct key from = key_of(KEY_LEASE);
    for (struct slice key; next_name(out, &from, &key);) {
        struct lease_row row;
        uint64_t id = lease_of_row_name(key);
        CHECK(lease_get_stored(&out->reading, id, &row));
        if ((row.kind != LEASE_NAMED || row.ending) && !kv_lease_keys(&out->reading, id)) continue;
        struct stored_lease lease = {lease_shown(id, row.alias),
                                     row.ending ? 1 : (int64_t)(row.ttl_ms + 999) / 1000};
        buffer_add(&all, &lease, sizeof lease);
    }
    struct stored_lease *leases = (void *)all.data;
    out->leases = all.size / sizeof *leases;
    if (out->leases) qsort(leases, out->leases, sizeof *leases, by_id);
    for (size_t i = 0; i < out->leases; i++) {
        struct key key = big_endian((uint64_t)leases[i].id);
        put_message(out, key_slice(&key), &etcd_stored_lease_type, &leases[i]);
    }
    buffer_free(&all);
}

/* --- the file --- */

static void report_omissions(const struct output *out, struct buffer *report)
{
    static const struct {
        enum key_kind kind;
        const char *name;
    } kinds[] = {
        {KEY_LOCK, "native locks"},
        {KEY_ELECTION, "native elections"},
        {KEY_QUEUE, "queues"},
        {KEY_TASK, "tasks"},
        {KEY_SCHEDULE, "schedules"},
        {KEY_GROUP, "groups"},
        {KEY_ONCE, "once objects"},
        {KEY_BARRIER, "barriers"},
        {KEY_COUNTER, "counters"},
        {KEY_LATCH, "latches"},
        {KEY_LIMIT, "rate limiters"},
        {KEY_BREAKER, "circuit breakers"},
        {KEY_COMMIT, "two-phase commits"},
        {KEY_ZNODE, "znodes"},
        {KEY_GUARD, "key-prefix guards"},
        {KEY_QUOTA, "storage quotas"},
        {KEY_ON_EXPIRE, "on_expire actions of leases"},
        {KEY_DELETION, "unfinished deletes of large ranges"},
        {KEY_TOKEN, "access tokens"},
        {KEY_POLICY, "policies"},
        {KEY_ISSUER, "JWT issuers"},
    };
    buffer_add_text(report, "Left out, because etcd cannot store them:\n");
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        uint64_t count = rows_count(out->reading.rows, key_of(kinds[i].kind));
        if (kinds[i].kind == KEY_TOKEN) count -= out->users;
        if (kinds[i].kind == KEY_POLICY) count -= out->roles;
        if (count) buffer_printf(report, "  %s: %" PRIu64 "\n", kinds[i].name, count);
    }
    buffer_add_text(report, "  the audit trail, idempotency keys, and the owners of leases\n");
}

static void write_report(struct output *out, struct buffer *report)
{
    struct rows *rows = out->reading.rows;
    buffer_printf(report,
                  "The snapshot is at revision %" PRIu64 ", with the history after revision %" PRIu64 ".\n",
                  out->revision, out->compacted);
    buffer_printf(report,
                  "  keys: %" PRIu64 ", leases: %" PRIu64 ", users: %" PRIu64 ", roles: %" PRIu64 "\n",
                  kv_space(&out->reading).keys, out->leases, out->users, out->roles);
    buffer_printf(report, "Each lease starts with its full TTL. Authentication is %s.\n",
                  out->authenticates ? "enabled" : "disabled");
    if (!out->authenticates && (access_is_on(rows) || access_is_on_for_etcd(rows)))
        buffer_add_text(report,
                        "warning: coordd required credentials, but etcd will accept every client, because "
                        "there is no user "
                        "root with the role root. Create that user, and run `etcdctl auth enable`.\n");
    report_omissions(out, report);
    buffer_add_text(report, "If keys changed after the backup, restore with --bump-revision and "
                            "--mark-compacted, so that no revision repeats.\n");
}

/* Returns 0 or a negative errno. */
static int write_file(struct output *out, int fd)
{
    static const struct {
        const char *name;
        void (*write)(struct output *out);
    } buckets[] = {
        {"alarm", NULL},
        {"auth", write_auth},
        {"authRoles", write_roles},
        {"authUsers", write_users},
        {"cluster", NULL},
        {"key", write_keys},
        {"lease", write_leases},
        {"members", NULL},
        {"members_removed", NULL},
        {"meta", write_meta},
    };
    uint8_t hash[ETCD_SNAPSHOT_HASH];
    out->bolt = bolt_writer_new(fd);
    for (size_t i = 0; i < sizeof buckets / sizeof *buckets; i++) {
        if (buckets[i].write) buckets[i].write(out);
        bolt_writer_end_bucket(out->bolt, buckets[i].name);
    }
    int64_t size = bolt_writer_finish(out->bolt);
    if (size < 0) return (int)size;
    return etcd_snapshot_hash(fd, (uint64_t)size, hash)
               ? disk_write(fd, (uint64_t)size, slice_of(hash, sizeof hash))
               : -EIO;
}

bool convert_to_etcd(struct conversion *conversion)
{
    struct arena arena = {0};
    struct output out = {.revision = kv_revision(conversion->rows, conversion->revision)};
    apply_begin(&out.reading, conversion->rows, &arena, conversion->revision, 0, conversion->time_ms);
    int fd = open(conversion->output, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = fd < 0 ? -errno : write_file(&out, fd);
    if (fd >= 0) close(fd);
    if (!error) write_report(&out, &conversion->report);
    buffer_free(&out.value);
    arena_free(&arena);
    return !error ||
           FAILURE(conversion->error, OFFLINE_ERROR, "the snapshot cannot be written: %s", strerror(-error));
}
