#include "coordd/cli/dns/responder.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coordd/cli/address.h"

enum { TTL_S = 0, OPT_SIZE = 11, QUESTION_AT = DNS_HEADER_SIZE, POINTER_MAX = 0x3fff };
/* An SRV record consists of a pointer, the common fields, its priority, weight and port, and then its target. */
enum { RECORD_DATA_AT = 12, SRV_TARGET_AT = RECORD_DATA_AT + 6 };
enum section { ANSWER, AUTHORITY, ADDITIONAL, SECTIONS };

struct reply {
    struct dns_responder *responder;
    struct dns_query query;
    struct buffer *out;
    size_t limit;     /* of out->size, before the OPT record is added */
    size_t domain_at; /* the offset of the domain within the question */
    size_t counts[SECTIONS];
    bool truncated;
};

/* --- records --- */

static void put_u16(uint8_t *at, size_t value)
{
    CHECK(value <= UINT16_MAX);
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
}

static void add_u16(struct buffer *out, size_t value)
{
    put_u16(buffer_reserve(out, 2), value);
    out->size += 2;
}

static void add_u32(struct buffer *out, uint32_t value)
{
    add_u16(out, value >> 16);
    add_u16(out, value & UINT16_MAX);
}

/* The owner is an earlier name of the response, so that it keeps the question's letter case. Returns the offset for
 * end_record. */
static size_t begin_record(struct buffer *out, size_t owner_at, enum dns_type type)
{
    size_t start = out->size;
    CHECK(owner_at < start && owner_at <= POINTER_MAX);
    add_u16(out, DNS_POINTER | owner_at);
    add_u16(out, type);
    add_u16(out, DNS_CLASS_IN);
    add_u32(out, TTL_S);
    add_u16(out, 0);
    return start;
}

/* Removes the record and returns false if it does not fit. Additional records are optional (RFC 2181, section 9). */
static bool end_record(struct reply *reply, size_t start, enum section section)
{
    struct buffer *out = reply->out;
    if (out->size > reply->limit) {
        out->size = start;
        reply->truncated |= section != ADDITIONAL;
        return false;
    }
    put_u16(out->data + start + RECORD_DATA_AT - 2, out->size - start - RECORD_DATA_AT);
    reply->counts[section]++;
    return true;
}

static enum dns_type address_type(const struct dns_target *target)
{
    if (target->is_name) return DNS_CNAME;
    return target->host.size == IPV4_SIZE ? DNS_A : DNS_AAAA;
}

static bool add_address(struct reply *reply, size_t owner_at, const struct dns_target *target,
                        enum section section)
{
    size_t start = begin_record(reply->out, owner_at, address_type(target));
    buffer_add_slice(reply->out, target->host);
    if (target->is_name) buffer_add_byte(reply->out, 0);
    return end_record(reply, start, section);
}

/* The target must be a name without compression (RFC 2782), so an IP address becomes HEX.addr.DOMAIN. */
static void add_service(struct reply *reply, const struct dns_target *target, size_t factor)
{
    static const uint8_t digits[] = "0123456789abcdef";
    struct buffer *out = reply->out;
    size_t start = begin_record(out, QUESTION_AT, DNS_SRV);
    add_u16(out, 1); /* the priority */
    add_u16(out, target->weight * factor);
    add_u16(out, target->port);
    if (target->is_name) {
        buffer_add_slice(out, target->host);
    } else {
        buffer_add_byte(out, (uint8_t)(2 * target->host.size));
        for (size_t i = 0; i < target->host.size; i++) {
            buffer_add_byte(out, digits[target->host.data[i] >> 4]);
            buffer_add_byte(out, digits[target->host.data[i] & 15]);
        }
        buffer_add_sized(out, SLICE("addr"));
        buffer_add_slice(out, dns_labels(&reply->responder->domain));
    }
    buffer_add_byte(out, 0);
    end_record(reply, start, ANSWER);
}

/* Like other locally served zones, the domain names itself as its server (RFC 6303, section 3). */
static void add_apex_record(struct reply *reply, enum dns_type type, enum section section)
{
    /* The serial, refresh, retry and expire fields, and the TTL of negative responses. */
    static const uint32_t soa_numbers[] = {1, 3600, 1200, 604800, TTL_S};
    size_t start = begin_record(reply->out, reply->domain_at, type);
    add_u16(reply->out, DNS_POINTER | reply->domain_at);
    if (type == DNS_SOA) {
        buffer_add_sized(reply->out, SLICE("hostmaster"));
        add_u16(reply->out, DNS_POINTER | reply->domain_at);
        for (size_t i = 0; i < sizeof soa_numbers / sizeof *soa_numbers; i++)
            add_u32(reply->out, soa_numbers[i]);
    }
    end_record(reply, start, section);
}

static void add_opt(struct reply *reply, enum dns_rcode rcode)
{
    buffer_add_byte(reply->out, 0);
    add_u16(reply->out, DNS_OPT);
    add_u16(reply->out, DNS_UDP_MAX);
    add_u16(reply->out, rcode >> 4 << 8); /* the upper bits of the code, and version 0 */
    add_u16(reply->out, reply->query.edns_flags & DNS_DNSSEC_OK);
    add_u16(reply->out, 0);
    reply->counts[ADDITIONAL]++;
}

/* --- record sets --- */

static bool has_record(const struct dns_target *target, uint16_t type)
{
    return type == DNS_SRV ? target->port != 0 : !target->repeats_host && address_type(target) == type;
}

/* An address record has the highest weight among the ports of its host. */
static uint64_t record_weight(const struct dns_targets *targets, size_t at, uint16_t type)
{
    if (!has_record(&targets->items[at], type)) return 0;
    uint64_t weight = larger(targets->items[at].weight, 1);
    while (type != DNS_SRV && ++at < targets->count && targets->items[at].repeats_host)
        weight = larger(weight, targets->items[at].weight);
    return weight;
}

/* Many clients use only the first record, so each one gets that place in proportion to its weight. A counter would not
 * do that for a client that alternates between two queries. */
static size_t choose_first(struct dns_responder *responder, const struct dns_targets *targets, uint16_t type)
{
    uint64_t total = 0;
    size_t first = 0;
    for (size_t i = 0; i < targets->count; i++) total += record_weight(targets, i, type);
    if (!total) return 0;
    responder->random = responder->random * UINT64_C(6364136223846793005) + 1;
    for (uint64_t draw = (responder->random >> 24) % total; draw >= record_weight(targets, first, type);
         first++)
        draw -= record_weight(targets, first, type);
    return first;
}

/* HAProxy divides SRV weights by 256 and rounds up. Different weights are therefore multiplied by 256, or by as much as
 * 16 bits allow. */
static size_t weight_factor(const struct dns_targets *targets)
{
    enum { HAPROXY_DIVISOR = 256 };
    size_t least = UINT16_MAX, most = 1;
    for (size_t i = 0; i < targets->count; i++) {
        if (!has_record(&targets->items[i], DNS_SRV)) continue;
        least = lesser(least, targets->items[i].weight);
        most = larger(most, targets->items[i].weight);
    }
    return least == most ? 1 : lesser(UINT16_MAX / most, HAPROXY_DIVISOR);
}

/* Adds the addresses of the SRV records, which start at the offset `at` with the target `first`. */
static void add_service_addresses(struct reply *reply, const struct dns_targets *targets, size_t first,
                                  size_t at)
{
    struct slice previous = {0};
    for (size_t i = 0; i < targets->count && at + SRV_TARGET_AT <= POINTER_MAX; i++) {
        const struct dns_target *target = &targets->items[(first + i) % targets->count];
        if (!has_record(target, DNS_SRV)) continue;
        bool repeated = i && (slice_equal(target->host, previous) ||
                              slice_equal(target->host, targets->items[first].host));
        if (!target->is_name && !repeated && !add_address(reply, at + SRV_TARGET_AT, target, ADDITIONAL))
            return;
        previous = target->host;
        at += RECORD_DATA_AT + (size_t)dns_u16(reply->out->data + at + RECORD_DATA_AT - 2);
    }
}

static void add_targets(struct reply *reply, const struct dns_targets *targets, uint16_t type)
{
    if (!targets->count) return;
    bool only_names = targets->items[0].is_name;
    if (type == DNS_CNAME && !only_names) return;
    /* One record set is enough for ANY (RFC 8482). */
    if (type == DNS_ANY || (only_names && (type == DNS_A || type == DNS_AAAA)))
        type = (uint16_t)address_type(&targets->items[0]);
    size_t first = choose_first(reply->responder, targets, type), start = reply->out->size;
    bool single = type == DNS_CNAME || (type != DNS_SRV && reply->responder->single_address);
    size_t count = single ? 1 : targets->count, factor = type == DNS_SRV ? weight_factor(targets) : 1;
    for (size_t i = 0; i < count && !reply->truncated; i++) {
        const struct dns_target *target = &targets->items[(first + i) % targets->count];
        if (!has_record(target, type)) continue;
        if (type == DNS_SRV)
            add_service(reply, target, factor);
        else
            add_address(reply, QUESTION_AT, target, ANSWER);
    }
    if (type == DNS_SRV && !reply->truncated) add_service_addresses(reply, targets, first, start);
}

/* Replaces each host name with its addresses. Only one of them gets an SRV record, so that a dual-stack host does not
 * receive a double share. */
static enum dns_rcode add_resolved_targets(struct reply *reply, const struct dns_targets *targets)
{
    struct dns_targets resolved = {memory_new(2 * targets->count * sizeof *targets->items), 0};
    for (size_t i = 0; i < targets->count; i++) {
        const struct dns_target *target = &targets->items[i];
        const struct dns_targets *found =
            target->is_name ? dns_zone_find(reply->responder->hosts, target->host) : NULL;
        if (!target->is_name) resolved.items[resolved.count++] = *target;
        CHECK(!found || found->count <= 2);
        for (size_t k = 0; found && k < found->count; k++) {
            bool serves = found->count == 1 || found->items[k].host.size == IPV4_SIZE;
            resolved.items[resolved.count++] = (struct dns_target){
                .host = found->items[k].host, .port = serves ? target->port : 0, .weight = target->weight};
        }
    }
    dns_targets_normalize(&resolved);
    add_targets(reply, &resolved, reply->query.type);
    free(resolved.items);
    return resolved.count ? DNS_NOERROR : DNS_SERVFAIL;
}

/* --- names --- */

static bool remove_suffix(struct slice *labels, struct slice suffix)
{
    struct slice rest = *labels;
    while (rest.size > suffix.size) dns_take_label(&rest);
    if (!slice_equal(rest, suffix)) return false;
    labels->size -= suffix.size;
    return true;
}

static enum dns_rcode resolve_address(struct reply *reply, struct slice labels)
{
    uint8_t ip[IPV6_SIZE] = {0};
    struct slice hex = dns_take_label(&labels);
    struct dns_target target = {.host = slice_of(ip, hex.size / 2)};
    if (!hex.size) return DNS_NOERROR;
    if (labels.size || hex.size % 2 || (target.host.size != IPV4_SIZE && target.host.size != IPV6_SIZE))
        return DNS_NXDOMAIN;
    for (size_t i = 0; i < hex.size; i++) {
        if (hex_value(hex.data[i]) < 0) return DNS_NXDOMAIN;
        ip[i / 2] = (uint8_t)(ip[i / 2] << 4 | hex_value(hex.data[i]));
    }
    add_targets(reply, &(struct dns_targets){&target, 1}, reply->query.type);
    return DNS_NOERROR;
}

static bool is_protocol(struct slice label)
{
    return slice_is(label, "_tcp") || slice_is(label, "_udp");
}

/* Any _SERVICE._tcp or _SERVICE._udp may precede a name. The parent of such a name must exist too (RFC 8020). */
static enum dns_rcode resolve_in_zone(struct reply *reply, const struct dns_zone *zone, struct slice labels,
                                      uint64_t now_ms)
{
    if (now_ms >= zone->valid_until_ms) return DNS_SERVFAIL;
    const struct dns_targets *targets = dns_zone_find(zone, labels);
    bool is_service = !targets;
    if (is_service) {
        struct slice first = dns_take_label(&labels);
        if (is_protocol(first) && dns_zone_find(zone, labels)) return DNS_NOERROR;
        if (slice_starts_with(first, SLICE("_")) && is_protocol(dns_take_label(&labels)))
            targets = dns_zone_find(zone, labels);
    }
    if (!targets) return DNS_NXDOMAIN;
    if (!targets->count) return DNS_NOERROR;
    if (reply->responder->hosts && targets->items[targets->count - 1].is_name)
        return add_resolved_targets(reply, targets);
    /* A resolver that has seen a CNAME does not ask for the SRV records of that name (RFC 2181, section 10.1). */
    if (!is_service || !targets->items[0].is_name || reply->query.type == DNS_SRV)
        add_targets(reply, targets, reply->query.type);
    return DNS_NOERROR;
}

static enum dns_rcode resolve(struct reply *reply, uint64_t now_ms)
{
    const struct dns_responder *responder = reply->responder;
    struct slice labels = dns_labels(&reply->query.name);
    uint16_t type = reply->query.type;
    if (reply->query.class != DNS_CLASS_IN || type == DNS_AXFR || type == DNS_IXFR ||
        !remove_suffix(&labels, dns_labels(&responder->domain)))
        return DNS_REFUSED;
    reply->domain_at = QUESTION_AT + labels.size;
    if (remove_suffix(&labels, SLICE("\5group")))
        return resolve_in_zone(reply, &responder->groups, labels, now_ms);
    if (remove_suffix(&labels, SLICE("\6leader")))
        return resolve_in_zone(reply, &responder->leaders, labels, now_ms);
    if (remove_suffix(&labels, SLICE("\4addr"))) return resolve_address(reply, labels);
    if (labels.size) return DNS_NXDOMAIN;
    if (type == DNS_SOA || type == DNS_ANY) add_apex_record(reply, DNS_SOA, ANSWER);
    if (type == DNS_NS) add_apex_record(reply, DNS_NS, ANSWER);
    return DNS_NOERROR;
}

void dns_respond(struct dns_responder *responder, struct slice message, bool tcp, uint64_t now_ms,
                 struct buffer *response)
{
    struct reply reply = {.responder = responder, .out = response};
    const struct dns_query *query = &reply.query;
    CHECK(responder->domain.size && responder->domain.size <= DNS_DOMAIN_MAX);
    response->size = 0;
    if (!dns_query_parse(&reply.query, message)) return;
    size_t limit = tcp ? DNS_MESSAGE_MAX : lesser(larger(query->udp_size, DNS_UDP_PLAIN_MAX), DNS_UDP_MAX);
    reply.limit = limit - (query->edns ? OPT_SIZE : 0);
    buffer_add(response, message.data, DNS_HEADER_SIZE); /* all fields but the ID are replaced below */
    buffer_add_slice(response, query->question);
    enum dns_rcode rcode = query->error ? query->error : resolve(&reply, now_ms);
    bool authoritative = rcode == DNS_NOERROR || rcode == DNS_NXDOMAIN;
    if (authoritative && !reply.counts[ANSWER] && !reply.truncated)
        add_apex_record(&reply, DNS_SOA, AUTHORITY);
    if (query->edns) add_opt(&reply, rcode);
    size_t flags = DNS_QR | (query->flags & (DNS_OPCODE | DNS_RD | DNS_CD)) | (rcode & 15);
    if (authoritative) flags |= DNS_AA;
    if (reply.truncated && !tcp) flags |= DNS_TC; /* over TCP, the client could only discard the response */
    put_u16(response->data + 2, flags);
    put_u16(response->data + 4, query->question.size > 0);
    for (size_t i = 0; i < SECTIONS; i++) put_u16(response->data + 6 + 2 * i, reply.counts[i]);
    CHECK(response->size <= limit);
}
