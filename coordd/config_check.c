#include "coordd/config_check.h"

#include "base/slice.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

bool check_ports(const char *addresses, uint64_t least, char *why, size_t why_size)
{
    for (size_t size; *addresses; addresses += size + (addresses[size] == ',')) {
        size = strcspn(addresses, ",");
        const char *colon = memrchr(addresses, ':', size);
        size_t digits = colon ? strspn(colon + 1, "0123456789") : 0;
        if (!digits || colon + 1 + digits != addresses + size) continue;
        unsigned long long port = digits > 9 ? UINT64_MAX : strtoull(colon + 1, NULL, 10);
        if (port >= least && port <= 65535) continue;
        snprintf(why, why_size, "the port in '%.*s' must be from %llu to 65535", (int)size, addresses,
                 (unsigned long long)least);
        return false;
    }
    return true;
}

/* --- hosts --- */

/* Extracts the host from a URL or from HOST:PORT, and removes trailing dots. */
static struct slice host_in(struct slice text)
{
    for (size_t i = 0; i + 3 <= text.size; i++)
        if (memcmp(text.data + i, "://", 3) == 0) return host_in(slice_skip(text, i + 3));
    size_t size = 0, colons = 0;
    bool brackets = text.size && text.data[0] == '[';
    while (size < text.size && text.data[size] != '/') colons += text.data[size++] == ':';
    text.size = size;
    if (brackets) {
        const uint8_t *end = memchr(text.data, ']', text.size);
        if (end) text.size = (size_t)(end - text.data) + 1;
    } else if (colons == 1) {
        text.size = (size_t)((const uint8_t *)memchr(text.data, ':', text.size) - text.data);
    }
    while (text.size > 1 && text.data[text.size - 1] == '.') text.size--;
    return text;
}

static bool is_address_6(struct slice text)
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
        return is_address_6(slice_of(text.data + 1, text.size - 2));
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        bool letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z');
        if (!letter && !(byte >= '0' && byte <= '9') && byte != '-' && byte != '.' && byte != '_')
            return false;
    }
    return text.size > 0 && text.size <= 255;
}

static void say_odd(struct slice host, struct slice meant, struct buffer *odd)
{
    buffer_printf(odd, "%s'%.*s' ", odd->size ? ", " : "", SLICE_ARGS(host));
    if (is_host(meant))
        buffer_printf(odd, "(taken as %.*s)", SLICE_ARGS(meant));
    else if (is_address_6(meant))
        buffer_printf(odd, "(taken as [%.*s])", SLICE_ARGS(meant));
    else
        buffer_add_text(odd, "(write each name in full, such as coord.example, xn--... for other letters, or "
                             "* alone for any)");
}

void check_hosts(const char *hosts, struct buffer *meant, struct buffer *odd)
{
    static const char between[] = ", \t\r\n;\"'";
    while (*(hosts += strspn(hosts, between))) {
        struct slice host = slice_of(hosts, strcspn(hosts, between)), name = host_in(host);
        bool any = slice_is(host, "*");
        if (any || is_host(name))
            buffer_printf(meant, ",%.*s", SLICE_ARGS(name));
        else if (is_address_6(name))
            buffer_printf(meant, ",[%.*s]", SLICE_ARGS(name));
        if (!any && (!is_host(host) || name.size != host.size)) say_odd(host, name, odd);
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

static char plain(char letter)
{
    return letter == '_' ? '-' : letter >= 'A' && letter <= 'Z' ? (char)(letter | 0x20) : letter;
}

/* Computes the Levenshtein distance, keeping one row of the matrix at a time. */
size_t check_distance(const char *a, const char *b)
{
    enum { MOST = 64 };
    size_t row[MOST], a_size = strlen(a), b_size = strlen(b);
    if (a_size >= MOST || b_size >= MOST) return MOST;
    for (size_t k = 0; k <= b_size; k++) row[k] = k;
    for (size_t i = 1; i <= a_size; i++) {
        size_t corner = row[0];
        row[0] = i;
        for (size_t k = 1; k <= b_size; k++) {
            size_t changed = corner + (plain(a[i - 1]) != plain(b[k - 1]));
            corner = row[k];
            size_t shorter = (row[k] < row[k - 1] ? row[k] : row[k - 1]) + 1;
            row[k] = changed < shorter ? changed : shorter;
        }
    }
    return row[b_size];
}

bool check_open(const char *listens)
{
    static const char *const here[] = {"unix:", "127.", "localhost:", "[::1]:"};
    bool open = false;
    for (const char *at = listens; at && *at && !open; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL) {
        at += strspn(at, " ");
        at += strncmp(at, "http://", 7) == 0 ? 7 : strncmp(at, "https://", 8) == 0 ? 8 : 0;
        open = true;
        for (size_t i = 0; i < sizeof here / sizeof *here; i++)
            open &= strncmp(at, here[i], strlen(here[i])) != 0;
    }
    return open;
}
