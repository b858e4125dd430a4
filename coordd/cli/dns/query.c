#include "coordd/cli/dns/query.h"

#include "base/buffer.h"

static bool append_label(struct dns_name *name, struct slice label)
{
    if (!label.size || label.size > DNS_LABEL_MAX || name->size + label.size >= sizeof name->bytes)
        return false;
    name->bytes[name->size++] = (uint8_t)label.size;
    for (size_t i = 0; i < label.size; i++) {
        uint8_t byte = label.data[i];
        name->bytes[name->size++] = (uint8_t)(byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte);
    }
    return true;
}

bool dns_name_append(struct dns_name *name, struct slice text)
{
    if (!text.size || text.data[text.size - 1] == '.') return false;
    while (text.size)
        if (!append_label(name, slice_take_until(&text, '.'))) return false;
    return true;
}

bool dns_name_parse(struct dns_name *name, const char *text)
{
    size_t size = strlen(text);
    name->size = 0;
    return size && dns_name_append(name, slice_of(text, size - (text[size - 1] == '.')));
}

/* A compression pointer ends the name. It is never followed: the question has no earlier name to point to, and the
 * other names are ignored. */
static bool take_name(struct slice *from, struct dns_name *name, bool allow_pointer)
{
    struct slice size, label;
    while (take_bytes(from, 1, &size)) {
        if (!*size.data) return true;
        if (*size.data >= DNS_POINTER >> 8) return allow_pointer && take_bytes(from, 1, &label);
        if (!take_bytes(from, *size.data, &label) || !append_label(name, label)) return false;
    }
    return false;
}

static bool take_question(struct slice *from, struct dns_query *query)
{
    struct slice start = *from, fields;
    if (!take_name(from, &query->name, false) || !take_bytes(from, 4, &fields)) return false;
    query->type = dns_u16(fields.data);
    query->class = dns_u16(fields.data + 2);
    query->question = slice_of(start.data, start.size - from->size);
    return true;
}

static bool has_valid_options(struct slice options)
{
    struct slice head, value;
    while (options.size)
        if (!take_bytes(&options, 4, &head) || !take_bytes(&options, dns_u16(head.data + 2), &value))
            return false;
    return true;
}

static bool take_record(struct slice *from, struct dns_query *query, bool additional)
{
    struct dns_name owner = {0};
    struct slice fields, data; /* The fields are the type, the class, the TTL and the size of the data. */
    bool root = from->size && !*from->data, had_edns = query->edns;
    if (!take_name(from, &owner, true) || !take_bytes(from, 10, &fields) ||
        !take_bytes(from, dns_u16(fields.data + 8), &data))
        return false;
    if (dns_u16(fields.data) != DNS_OPT) return true;
    query->edns = true;
    query->udp_size = dns_u16(fields.data + 2);
    query->edns_version = fields.data[5];
    query->edns_flags = dns_u16(fields.data + 6);
    return additional && root && !had_edns && (query->edns_version || has_valid_options(data));
}

bool dns_query_parse(struct dns_query *query, struct slice message)
{
    struct slice header;
    if (!take_bytes(&message, DNS_HEADER_SIZE, &header)) return false;
    *query = (struct dns_query){.id = dns_u16(header.data), .flags = dns_u16(header.data + 2)};
    if (query->flags & DNS_QR) return false; /* two servers could otherwise respond to each other endlessly */
    size_t questions = dns_u16(header.data + 4), additional = dns_u16(header.data + 10);
    size_t records = additional + dns_u16(header.data + 6) + dns_u16(header.data + 8);
    bool valid = !questions || (questions == 1 && take_question(&message, query));
    for (; valid && records; records--) valid = take_record(&message, query, records <= additional);
    if (query->flags & DNS_OPCODE)
        query->error = DNS_NOTIMP;
    else if (!valid || !questions)
        query->error = DNS_FORMERR;
    else if (query->edns_version)
        query->error = DNS_BADVERS;
    return true;
}
