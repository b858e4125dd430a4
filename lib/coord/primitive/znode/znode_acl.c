/* See znode_acl.h. */
#include "coord/primitive/znode/znode_acl.h"

#include "coord/budget.h"

#define OPEN_ACL SLICE("\37\5world\6anyone")

static const struct field acl_fields[] = {
    FIELD(1, UINT, znode_acl, permissions, "permissions", .max = UINT32_MAX,
          .about = "The sum of 1 (read), 2 (write), 4 (create), 8 (delete) and 16 (admin)."),
    FIELD(2, BYTES, znode_acl, scheme, "scheme", .max = (uint64_t)2 * ZNODE_DATA_MAX,
          .about = "The kind of identity: `world`, `digest`, `ip`, `x509` or `sasl`."),
    FIELD(3, BYTES, znode_acl, id, "id", .max = (uint64_t)2 * ZNODE_DATA_MAX,
          .about = "The identity that has the permissions."),
};
const struct record znode_acl_record = RECORD("znode_acl", znode_acl, acl_fields);

/* --- the scheme "ip" --- */

struct network {
    uint8_t bytes[16];
    size_t size, bits;
};

static bool parse_ipv4(struct slice text, struct network *network)
{
    for (; network->size < 4; network->size++) {
        if ((network->size && !slice_take_any(&text, ".")) || !slice_starts_with_digit(text)) return false;
        uint64_t number = slice_take_number(&text, 3);
        if (number > UINT8_MAX) return false;
        network->bytes[network->size] = (uint8_t)number;
    }
    return !text.size;
}

static bool parse_ipv6_groups(struct slice text, struct network *network)
{
    while (text.size) {
        if (network->size == sizeof network->bytes || (network->size && !slice_take_any(&text, ":")))
            return false;
        int group = 0, digits = 0;
        for (; digits < 4 && text.size && hex_value(text.data[0]) >= 0; digits++, text = slice_skip(text, 1))
            group = group * 16 + hex_value(text.data[0]);
        if (!digits) return false;
        network->bytes[network->size++] = (uint8_t)(group >> 8);
        network->bytes[network->size++] = (uint8_t)group;
    }
    return true;
}

static bool parse_ipv6(struct slice text, struct network *network)
{
    struct network tail = {0};
    size_t gap = 0;
    while (gap < text.size && !slice_starts_with(slice_skip(text, gap), SLICE("::"))) gap++;
    if (!parse_ipv6_groups(slice_of(text.data, gap), network)) return false;
    if (gap == text.size) return network->size == sizeof network->bytes;
    if (!parse_ipv6_groups(slice_skip(text, gap + 2), &tail) ||
        network->size + tail.size >= sizeof tail.bytes)
        return false;
    network->size = sizeof network->bytes;
    memcpy(network->bytes + network->size - tail.size, tail.bytes, tail.size);
    return true;
}

static bool parse_network(struct slice text, struct network *network)
{
    struct slice mask = text, address = slice_take_until(&mask, '/');
    *network = (struct network){0};
    if (!address.size) return false;
    if (!(memchr(address.data, ':', address.size) ? parse_ipv6(address, network)
                                                  : parse_ipv4(address, network)))
        return false;
    if (address.size < text.size && !mask.size) return false;
    network->bits = mask.size ? slice_take_number(&mask, 3) : 8 * network->size;
    return !mask.size && network->bits <= 8 * network->size;
}

static bool network_contains(struct slice range, struct slice address)
{
    struct network network, host;
    if (!parse_network(range, &network) || !parse_network(address, &host) || network.size != host.size)
        return false;
    size_t whole = network.bits / 8, rest = network.bits % 8;
    return memcmp(network.bytes, host.bytes, whole) == 0 &&
           (!rest || (network.bytes[whole] ^ host.bytes[whole]) >> (8 - rest) == 0);
}

/* --- reading --- */

static bool take_entry(struct slice *packed, struct znode_acl *entry)
{
    return take_varint(packed, &entry->permissions) && take_sized(packed, &entry->scheme) &&
           take_sized(packed, &entry->id);
}

static bool is_everybody(const struct znode_acl *entry)
{
    return slice_is(entry->scheme, "world") && slice_is(entry->id, "anyone");
}

static bool matches(const struct znode_acl *entry, const struct znode_id *id)
{
    if (!slice_equal(entry->scheme, id->scheme)) return false;
    return slice_is(id->scheme, "ip") ? network_contains(entry->id, id->id) : slice_equal(entry->id, id->id);
}

bool znode_acl_allows(struct slice acl, struct list ids, uint64_t permissions)
{
    const struct znode_id *own = ids.items;
    if (!acl.size) return true;
    for (size_t i = 0; i < ids.count; i++)
        if (slice_is(own[i].scheme, "super")) return true;
    for (struct znode_acl entry; take_entry(&acl, &entry);) {
        if (!(entry.permissions & permissions)) continue;
        if (is_everybody(&entry)) return true;
        for (size_t i = 0; i < ids.count; i++)
            if (matches(&entry, &own[i])) return true;
    }
    return false;
}

struct list znode_acl_unpack(struct arena *arena, struct slice packed)
{
    struct znode_acl entry;
    size_t count = 0;
    if (!packed.size) packed = OPEN_ACL;
    for (struct slice rest = packed; take_entry(&rest, &entry);) count++;
    struct znode_acl *entries = arena_alloc(arena, count * sizeof *entries);
    for (size_t i = 0; i < count; i++) CHECK(take_entry(&packed, &entries[i]));
    return (struct list){entries, count};
}

void znode_acl_hide_passwords(struct arena *arena, struct list acl)
{
    struct znode_acl *entries = acl.items;
    for (size_t i = 0; i < acl.count; i++) {
        if (!slice_is(entries[i].scheme, "digest")) continue;
        struct slice user = slice_take_until(&entries[i].id, ':');
        entries[i].id = arena_printf(arena, "%.*s:x", SLICE_ARGS(user));
    }
}

/* --- writing --- */

static void add_entry(struct buffer *out, struct znode_acl entry)
{
    if (out->size > ZNODE_ACL_BYTES_MAX) return;
    buffer_add_varint(out, entry.permissions);
    buffer_add_sized(out, entry.scheme);
    buffer_add_sized(out, entry.id);
}

static bool finish(struct arena *arena, struct buffer *entries, struct slice *packed)
{
    struct slice bytes = buffer_slice(entries);
    bool fits = bytes.size && bytes.size <= ZNODE_ACL_BYTES_MAX;
    *packed = fits && !slice_equal(bytes, OPEN_ACL) ? arena_copy(arena, bytes) : (struct slice){0};
    buffer_free(entries);
    return fits;
}

bool znode_acl_pack(struct arena *arena, struct list acl, struct slice *packed)
{
    uint8_t space[256];
    struct buffer out = BUFFER_ON(space);
    for (size_t i = 0; i < acl.count; i++) add_entry(&out, ((const struct znode_acl *)acl.items)[i]);
    return finish(arena, &out, packed);
}

static bool is_authenticated(struct slice scheme)
{
    return slice_is(scheme, "digest") || slice_is(scheme, "sasl") || slice_is(scheme, "x509");
}

static bool is_valid(struct znode_acl entry)
{
    if (slice_is(entry.scheme, "ip")) return parse_network(entry.id, &(struct network){0});
    if (!slice_is(entry.scheme, "digest"))
        return is_everybody(&entry) || (is_authenticated(entry.scheme) && entry.id.size);
    slice_take_until(&entry.id, ':');
    return entry.id.size && !memchr(entry.id.data, ':', entry.id.size);
}

static bool is_repeated(const struct znode_acl *first, const struct znode_acl *entry)
{
    for (; first < entry; first++)
        if (first->permissions == entry->permissions && slice_equal(first->id, entry->id) &&
            slice_equal(first->scheme, entry->scheme))
            return true;
    return false;
}

static bool add_checked(struct buffer *out, struct znode_acl entry, struct list ids)
{
    const struct znode_id *own = ids.items;
    size_t before = out->size;
    if (is_valid(entry)) add_entry(out, entry);
    for (size_t i = 0; slice_is(entry.scheme, "auth") && i < ids.count; i++)
        if (is_authenticated(own[i].scheme))
            add_entry(out, (struct znode_acl){entry.permissions, own[i].scheme, own[i].id});
    return out->size > before;
}

bool znode_acl_accept(struct apply *apply, struct list acl, struct list ids, struct slice *packed)
{
    const struct znode_acl *entries = acl.items;
    uint8_t space[256];
    struct buffer out = BUFFER_ON(space);
    bool valid = acl.count <= ZNODE_ACL_ENTRIES_MAX;
    for (size_t i = 0; valid && i < acl.count; i++) {
        budget_move(apply, i);
        valid = is_repeated(entries, &entries[i]) || add_checked(&out, entries[i], ids);
    }
    return finish(apply->arena, &out, packed) && valid;
}
