/* An entry's key has its labels in reverse order, so that the names below a name follow it. Then come a zero byte and
 * the original spelling, because several objects can have the same DNS name. The greatest of their keys wins: an object
 * before a tag, and lower case before upper case. */
#include "coordd/cli/dns/zone.h"

#include "base/check.h"
#include "base/memory.h"
#include "coordd/cli/address.h"

enum update_kind { UPDATE_SET, UPDATE_REMOVE, UPDATE_VALIDITY };

struct entry {
    struct sorted_item item;
    struct dns_targets targets;
    uint8_t update[]; /* holds the key and the hosts */
};

static void reverse_labels(uint8_t *to, struct slice labels)
{
    while (labels.size) {
        struct slice label = dns_take_label(&labels);
        memcpy(to + labels.size, label.data - 1, label.size + 1);
    }
}

const struct dns_targets *dns_zone_find(const struct dns_zone *zone, struct slice labels)
{
    static const struct dns_targets none;
    uint8_t key[DNS_NAME_MAX];
    CHECK(labels.size < sizeof key);
    if (!labels.size) return &none;
    reverse_labels(key, labels);
    key[labels.size] = 1;
    struct slice name = slice_of(key, labels.size), children = slice_of(key, labels.size + 1);
    const struct sorted_item *item = sorted_seek_back(&zone->entries, children);
    if (item && slice_starts_with(item->key, name)) return &((const struct entry *)item)->targets;
    item = sorted_seek(&zone->entries, children);
    return item && slice_starts_with(item->key, name) ? &none : NULL;
}

void dns_zone_each_target(const struct dns_zone *zone,
                          void (*visit)(void *context, const struct dns_target *target), void *context)
{
    const struct sorted_item *item = sorted_seek_back(&zone->entries, SLICE("\xff"));
    for (; item; item = sorted_seek_back(&zone->entries, item->key)) {
        const struct dns_targets *targets = &((const struct entry *)item)->targets;
        for (size_t i = 0; i < targets->count; i++) visit(context, &targets->items[i]);
    }
}

/* --- writing updates --- */

void dns_update_copy_target(struct buffer *targets, const struct dns_target *target)
{
    buffer_add_sized(targets, target->host);
    buffer_add_varint(targets, target->is_name);
    buffer_add_varint(targets, target->port);
    buffer_add_varint(targets, target->weight);
}

bool dns_update_add_target(struct buffer *targets, struct slice address, uint16_t weight)
{
    struct address parsed;
    struct dns_name name = {0};
    if (!address_parse(&parsed, address) || (!parsed.ip_size && !dns_name_parse(&name, parsed.host)))
        return false;
    struct dns_target target = {.host =
                                    parsed.ip_size ? slice_of(parsed.ip, parsed.ip_size) : dns_labels(&name),
                                .is_name = !parsed.ip_size,
                                .port = parsed.port,
                                .weight = weight};
    dns_update_copy_target(targets, &target);
    return true;
}

bool dns_update_name(struct buffer *updates, const char *object, const char *tag,
                     const struct buffer *targets)
{
    struct dns_name name = {0};
    struct buffer key = {0}, update = {0};
    if ((tag && !dns_name_append(&name, slice_text(tag))) || !dns_name_append(&name, slice_text(object)))
        return false;
    reverse_labels(buffer_reserve(&key, name.size), dns_labels(&name));
    key.size = name.size;
    buffer_add_byte(&key, 0);
    buffer_add_byte(&key, (uint8_t)strlen(object));
    buffer_printf(&key, "%s%s", object, tag ? tag : "");
    buffer_add_varint(&update, targets ? UPDATE_SET : UPDATE_REMOVE);
    buffer_add_sized(&update, buffer_slice(&key));
    if (targets) buffer_add_slice(&update, buffer_slice(targets));
    buffer_add_sized(updates, buffer_slice(&update));
    buffer_free(&update);
    buffer_free(&key);
    return true;
}

void dns_update_validity(struct buffer *updates, uint64_t until_ms)
{
    buffer_add_varint(updates, 1 + sizeof until_ms);
    buffer_add_varint(updates, UPDATE_VALIDITY);
    buffer_add_u64le(updates, until_ms);
}

/* --- applying updates --- */

static struct dns_target take_target(struct slice *from)
{
    struct slice host;
    uint64_t is_name, port, weight;
    CHECK(take_sized(from, &host) && take_varint(from, &is_name) && take_varint(from, &port) &&
          take_varint(from, &weight));
    return (struct dns_target){
        .host = host, .is_name = is_name, .port = (uint16_t)port, .weight = (uint16_t)weight};
}

static int compare_hosts(const struct dns_target *a, const struct dns_target *b)
{
    return a->is_name != b->is_name ? a->is_name - b->is_name : slice_compare(a->host, b->host);
}

static int compare_targets(const void *left, const void *right)
{
    const struct dns_target *a = left, *b = right;
    int order = compare_hosts(a, b);
    return order ? order : a->port - b->port;
}

/* A response must not contain the same record twice (RFC 2181, section 5). */
void dns_targets_normalize(struct dns_targets *targets)
{
    struct dns_target *items = targets->items;
    size_t kept = 1;
    if (!targets->count) return;
    qsort(items, targets->count, sizeof *items, compare_targets);
    items[0].repeats_host = false;
    for (size_t i = 1; i < targets->count; i++) {
        items[i].repeats_host = compare_hosts(&items[kept - 1], &items[i]) == 0;
        if (compare_targets(&items[kept - 1], &items[i])) items[kept++] = items[i];
    }
    targets->count = kept;
}

static struct dns_targets distinct_targets(struct slice list)
{
    struct dns_targets targets = {0};
    for (struct slice rest = list; rest.size; targets.count++) take_target(&rest);
    if (!targets.count) return targets;
    targets.items = memory_new(targets.count * sizeof *targets.items);
    for (size_t i = 0; i < targets.count; i++) targets.items[i] = take_target(&list);
    dns_targets_normalize(&targets);
    return targets;
}

static void add_entry(struct dns_zone *zone, struct slice update)
{
    struct entry *entry = memory_new(sizeof *entry + update.size);
    update.data = memcpy(entry->update, update.data, update.size);
    CHECK(take_sized(&update, &entry->item.key));
    entry->targets = distinct_targets(update);
    sorted_add(&zone->entries, &entry->item);
}

static void remove_entry(struct dns_zone *zone, struct sorted_item *item)
{
    sorted_remove(&zone->entries, item);
    free(((struct entry *)item)->targets.items);
    free(item);
}

static void apply_update(struct dns_zone *zone, struct slice update)
{
    uint64_t kind;
    CHECK(take_varint(&update, &kind) && kind <= UPDATE_VALIDITY);
    if (kind == UPDATE_VALIDITY) {
        CHECK(take_u64le(&update, &zone->valid_until_ms));
        return;
    }
    struct slice rest = update, key;
    CHECK(take_sized(&rest, &key));
    struct sorted_item *old = sorted_seek(&zone->entries, key);
    if (old && slice_equal(old->key, key)) remove_entry(zone, old);
    if (kind == UPDATE_SET) add_entry(zone, update);
}

size_t dns_zone_apply(struct dns_zone *zone, struct slice updates)
{
    size_t applied = 0;
    for (struct slice rest = updates, update; take_sized(&rest, &update); applied = updates.size - rest.size)
        apply_update(zone, update);
    return applied;
}

void dns_zone_free(struct dns_zone *zone)
{
    for (struct sorted_item *item; (item = sorted_seek(&zone->entries, SLICE("")));) remove_entry(zone, item);
}
