#include "coordd/config/config_check.h"

#include "base/failure.h"
#include "base/host_port.h"
#include "base/slice.h"

#include <arpa/inet.h>
#include <stdlib.h>

bool check_ports(const char *addresses, uint64_t min_port, char *why, size_t why_size)
{
    for (size_t size; *addresses; addresses += size + (addresses[size] == ',')) {
        size = strcspn(addresses, ",");
        struct host_port address = host_port_parse(slice_of(addresses, size));
        if (!address.is_numeric || (address.number >= min_port && address.number <= UINT16_MAX)) continue;
        return FAILURE(why, why_size, "the port in '%.*s' must be from %llu to 65535", (int)size, addresses,
                       (unsigned long long)min_port);
    }
    return true;
}

/* --- hosts --- */

/* Extracts the host from a URL or from HOST:PORT, and removes trailing dots. */
static struct slice extract_host(struct slice text)
{
    for (size_t i = 0; i + 3 <= text.size; i++)
        if (memcmp(text.data + i, "://", 3) == 0) return extract_host(slice_skip(text, i + 3));
    text = slice_take_until(&text, '/');
    struct host_port address = host_port_parse(text);
    if (address.bracketed || address.is_unambiguous) text = address.written_host;
    while (text.size > 1 && text.data[text.size - 1] == '.') text.size--;
    return text;
}

static bool is_ipv6_address(struct slice text)
{
    char copy[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (text.size >= sizeof copy) return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    return inet_pton(AF_INET6, copy, &address) == 1;
}

static bool is_host(struct slice text)
{
    if (text.size > 2 && text.data[0] == '[' && text.data[text.size - 1] == ']')
        return is_ipv6_address(slice_of(text.data + 1, text.size - 2));
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        bool letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
        if (!letter && !(byte >= '0' && byte <= '9') && byte != '-' && byte != '.' && byte != '_')
            return false;
    }
    return text.size > 0 && text.size <= 255;
}

static void describe_bad_host(struct slice host, struct slice normalized, struct buffer *warning)
{
    buffer_printf(warning, "%s'%.*s' ", warning->size ? ", " : "", SLICE_ARGS(host));
    if (is_host(normalized))
        buffer_printf(warning, "(using %.*s)", SLICE_ARGS(normalized));
    else if (is_ipv6_address(normalized))
        buffer_printf(warning, "(using [%.*s])", SLICE_ARGS(normalized));
    else
        buffer_add_text(warning, "(write each name in full, such as coord.example; use the xn-- form for "
                                 "non-ASCII names, or * alone for any name)");
}

void check_hosts(const char *hosts, struct buffer *normalized, struct buffer *warning)
{
    static const char separators[] = ", \t\r\n;\"'";
    while (*(hosts += strspn(hosts, separators))) {
        struct slice host = slice_of(hosts, strcspn(hosts, separators)), name = extract_host(host);
        bool any = slice_is(host, "*");
        if (any || is_host(name))
            buffer_printf(normalized, ",%.*s", SLICE_ARGS(name));
        else if (is_ipv6_address(name))
            buffer_printf(normalized, ",[%.*s]", SLICE_ARGS(name));
        if (!any && (!is_host(host) || name.size != host.size)) describe_bad_host(host, name, warning);
        hosts += host.size;
    }
}

/* --- names --- */

static bool ends_with(struct slice text, const char *end)
{
    size_t size = strlen(end);
    return text.size >= size && slice_is(slice_skip(text, text.size - size), end);
}

bool check_service(const char *variable, size_t name_size)
{
    struct slice name = slice_of(variable, name_size);
    if (ends_with(name, "_SERVICE_HOST") || ends_with(name, "_SERVICE_PORT") ||
        memmem(variable, name_size, "_SERVICE_PORT_", 14))
        return true;
    if (ends_with(name, "_PORT") && strstr(variable + name_size, "://")) return true;
    const char *port = memmem(variable, name_size, "_PORT_", 6);
    size_t digits = port ? strspn(port + 6, "0123456789") : 0;
    return digits &&
           (strncmp(port + 6 + digits, "_TCP", 4) == 0 || strncmp(port + 6 + digits, "_UDP", 4) == 0 ||
            strncmp(port + 6 + digits, "_SCTP", 5) == 0);
}

static char fold_character(char letter)
{
    return letter == '_' ? '-' : letter >= 'A' && letter <= 'Z' ? (char)(letter | 0x20) : letter;
}

/* Computes the Levenshtein distance, keeping one row of the matrix at a time. */
size_t check_distance(const char *a, const char *b)
{
    enum { MAX_LENGTH = 64 };
    size_t row[MAX_LENGTH], a_size = strlen(a), b_size = strlen(b);
    if (a_size >= MAX_LENGTH || b_size >= MAX_LENGTH) return MAX_LENGTH;
    for (size_t k = 0; k <= b_size; k++) row[k] = k;
    for (size_t i = 1; i <= a_size; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t k = 1; k <= b_size; k++) {
            size_t substitution = diagonal + (fold_character(a[i - 1]) != fold_character(b[k - 1]));
            diagonal = row[k];
            size_t insert_or_delete = (row[k] < row[k - 1] ? row[k] : row[k - 1]) + 1;
            row[k] = substitution < insert_or_delete ? substitution : insert_or_delete;
        }
    }
    return row[b_size];
}

bool check_open(const char *listens)
{
    static const char *const local_prefixes[] = {"unix:", "localhost:", "[::1]:"};
    bool open = false;
    for (const char *at = listens; at && *at && !open; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL) {
        at += strspn(at, " ");
        at += strncmp(at, "http://", 7) == 0 ? 7 : strncmp(at, "https://", 8) == 0 ? 8 : 0;
        open = true;
        for (size_t i = 0; i < sizeof local_prefixes / sizeof *local_prefixes; i++)
            open &= strncmp(at, local_prefixes[i], strlen(local_prefixes[i])) != 0;
        open &= strncmp(at, "127.", 4) != 0 ||
                at[strspn(at, "0123456789.")] != ':'; /* A name can begin so too. */
    }
    return open;
}
