/* See request_data.h. */
#include "coord/primitive/gap/request_data.h"

#include "coord/access/etcd_users.h"
#include "coord/access/metrics_access.h"
#include "coord/codec/record_field.h"
#include "coord/gap/gap_denial.h"
#include "coord/lease/lease_alias.h"
#include "coord/object/page.h"
#include "coord/primitive/kv/kv.h"
#include "coord/primitive/usage/usage.h"
#include "coord/primitive/znode/znode.h"
#include "coord/primitive/znode/znode_tree.h"
#include "coord/watch/watch.h"

/* --- paths --- */

/* A prefix such as "/" or "/k" spans several kinds. The leases include those of etcd's clients. */
static unsigned data_of_prefix(const struct access_gap *gap, struct slice prefix)
{
    if (slice_starts_with(prefix, SLICE("/leases/"))) return DATA_KEYS | DATA_OTHER;
    bool has_root = prefix.size > 1 && memchr(prefix.data + 1, '/', prefix.size - 1);
    return has_root ? gap_data_of_path(gap, prefix) : DATA_ALL;
}

static unsigned data_of_prefixes(const struct access_gap *gap, struct list prefixes)
{
    unsigned data = DATA_OTHER;
    for (size_t i = 0; i < prefixes.count; i++)
        data |= data_of_prefix(gap, ((const struct slice *)prefixes.items)[i]);
    return data;
}

/* --- leases --- */

static bool has_keys(struct apply *apply, uint64_t lease)
{
    struct long_key from;
    struct slice key, value;
    size_t head = long_key_tagged(&from, KEY_ATTACHMENT, lease, KV_CODE, SLICE("")).size;
    return rows_next_long(apply->rows, &from, head, &key, &value);
}

/* A client may still renew a lease that has its lock and a key from before the protection. A lease that does
 * not exist yet may belong to etcd by the time that an action runs. */
static unsigned data_of_lease(struct apply *apply, const struct operation *operation, uint64_t lease)
{
    struct lease_row row;
    bool shows_or_ends = operation == operation_lease_get || operation == operation_lease_revoke;
    if (!(apply->caller->gap->withheld & DATA_KEYS)) return 0;
    if (!lease_get_stored(apply, lease, &row))
        return shows_or_ends && lease >> LEASE_ENTRY_BITS > apply->index ? DATA_KEYS : 0;
    bool of_etcd = row.alias || slice_is(row.owner, ETCD_LEASE_OWNER) ||
                   slice_starts_with(row.by, SLICE(ETCD_NAME_PREFIX));
    return of_etcd || (shows_or_ends && has_keys(apply, lease)) ? DATA_KEYS : 0;
}

/* --- requests --- */

static unsigned data_of_usage(struct apply *apply, const void *args)
{
    return data_of_prefix(apply->caller->gap, ((const struct page_args *)args)->prefix);
}

static unsigned data_of_quota(struct apply *apply, const struct operation *operation, const void *args)
{
    const struct field *paths = record_field(operation->args, SLICE("paths"));
    struct quota_row row = {0};
    quota_row_get(apply, slice_at(record_field(operation->args, SLICE("name")), args), &row);
    return data_of_prefixes(apply->caller->gap, row.paths) |
           (paths ? data_of_prefixes(apply->caller->gap, list_at(paths, args)) : 0);
}

/* A lease that has ended may have been one of etcd's. */
static unsigned data_of_watched_lease(struct apply *apply, const struct operation *operation,
                                      const struct watch_scope *scope)
{
    struct lease_row row;
    uint64_t lease = lease_from_text(slice_skip(scope->path, strlen("/leases/")));
    if (scope->prefix || !lease_get_stored(apply, lease, &row)) return DATA_KEYS;
    return data_of_lease(apply, operation, lease);
}

/* A stream on a prefix that spans several kinds omits the withheld objects. */
static unsigned data_of_scopes(struct apply *apply, const struct operation *operation, const void *args)
{
    struct watch_request request = {0};
    unsigned data = DATA_OTHER;
    operation->watch(apply->arena, args, &request);
    for (size_t i = 0; i < request.scope_count; i++) {
        const struct watch_scope *scope = &request.scopes[i];
        data |= gap_data_of_path(apply->caller->gap, scope->path);
        if (slice_starts_with(scope->path, SLICE("/leases/")))
            data |= data_of_watched_lease(apply, operation, scope);
    }
    return data;
}

static bool is_any_of(const struct operation *operation, const char *names)
{
    for (struct slice rest = slice_text(names); rest.size;)
        if (slice_is(slice_take_until(&rest, ' '), operation->name)) return true;
    return false;
}

/* Returns 0 unless the operation only reports on the cluster. Under access control, policies decide on the metrics. */
static unsigned data_of_report(const struct access_gap *gap, const struct operation *operation)
{
    if (operation == &operation_metrics_read) return gap->access_control ? DATA_STATUS : DATA_OTHER;
    return is_any_of(operation, "cluster.get cluster.can_stop cluster.init history.get auth.me") ? DATA_STATUS
                                                                                                 : 0;
}

static bool continues_open_import(struct apply *apply, const struct operation *operation, const void *args)
{
    const struct access_gap *gap = apply->caller->gap;
    if (!gap->open_import || gap->bypassed[PORT_ZOOKEEPER] != PROTECTION_ACLS) return false;
    if (is_any_of(operation, "znode.import_abort"))
        return znode_totals_of(apply->rows).import == gap->open_import;
    return is_any_of(operation, "znode.import_add znode.import_finish") &&
           record_number(operation->args, args, "id") == gap->open_import;
}

/* The exceptions to the operation's path are:
 * - views that show only counts, or that omit what gap_hides. A transaction that writes runs without the gap;
 * - an import that has begun before the first ACL, so that its own ACLs do not stop it;
 * - enabling etcd's authentication, after which root can take a backup. */
static unsigned data_of_objects(struct apply *apply, const struct operation *operation, const void *args,
                                bool nested)
{
    const struct access_gap *gap = apply->caller->gap;
    if (operation->may == MAY_PARTS && operation->watch) return data_of_scopes(apply, operation, args);
    if (is_any_of(operation, "backup.get backup.report traffic.read etcd.enable")) return DATA_ALL;
    if (is_any_of(operation, "summary.get")) return DATA_OTHER;
    if (is_any_of(operation, "journal.list") && !nested) return DATA_OTHER;
    if (continues_open_import(apply, operation, args)) return DATA_OTHER;
    if (is_any_of(operation, "quota.put quota.get quota.delete"))
        return data_of_quota(apply, operation, args);
    if (is_any_of(operation, "usage.get")) return data_of_usage(apply, args);
    if (operation == operation_lease_list) return DATA_KEYS | DATA_OTHER;
    if (!operation->on) return DATA_OTHER;
    struct slice root = slice_of(operation->on, strcspn(operation->on, "{*"));
    return root.size > 1 ? gap_data_of_path(gap, root) : DATA_ALL;
}

static unsigned data_of_fields(struct apply *apply, const struct operation *operation,
                               const struct record *record, const void *args);

static unsigned data_of_item(struct apply *apply, const struct operation *operation,
                             const struct field *field, struct list list, size_t index)
{
    if (field->type == FIELD_LEASES)
        return data_of_lease(apply, operation, ((const uint64_t *)list.items)[index]);
    if (field->type == FIELD_LIST)
        return data_of_fields(apply, operation, field->record, item_at(field, list, index));
    const struct operation_item *part = (const struct operation_item *)list.items + index;
    return data_of_objects(apply, part->operation, part->args, true) |
           data_of_fields(apply, part->operation, part->operation->args, part->args);
}

/* Finds the leases and the nested operations, such as those of a transaction or of on_expire. */
static unsigned data_of_fields(struct apply *apply, const struct operation *operation,
                               const struct record *record, const void *args)
{
    unsigned data = 0;
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (field->type == FIELD_LEASE) {
            data |= data_of_lease(apply, operation, number_at(field, args));
        } else if (field->type == FIELD_RECORD && pointer_at(field, args)) {
            data |= data_of_fields(apply, operation, field->record, pointer_at(field, args));
        } else if (field->type == FIELD_LEASES || field->type == FIELD_LIST ||
                   field->type == FIELD_OPERATIONS) {
            struct list list = list_at(field, args);
            for (size_t k = 0; k < list.count; k++) data |= data_of_item(apply, operation, field, list, k);
        }
    }
    return data;
}

/* Whatever else a client does on the etcd port, such as using a lease, concerns keys. */
unsigned gap_data_of_request(struct apply *apply, const struct operation *operation, const void *args)
{
    unsigned report = data_of_report(apply->caller->gap, operation);
    if (report) return report;
    return (apply->caller->via_etcd ? DATA_KEYS : 0) | data_of_objects(apply, operation, args, false) |
           data_of_fields(apply, operation, operation->args, args);
}
