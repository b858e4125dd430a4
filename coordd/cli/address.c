#include "coordd/cli/address.h"

#include <arpa/inet.h>

static bool is_host_name(const char *host)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    bool numeric = !host[strspn(host, "0123456789.")];
    return !numeric && !host[strspn(host, allowed)] && *host != '-' && *host != '.' && !strstr(host, "..");
}

static bool parse_port(struct address *address, struct slice text)
{
    if (!text.size) return true;
    if (!slice_take_any(&text, ":")) return false;
    uint64_t port = slice_take_number(&text, 5);
    address->port = (uint16_t)port;
    return !text.size && port && port <= UINT16_MAX;
}

bool address_parse(struct address *address, struct slice text)
{
    *address = (struct address){0};
    bool bracketed = slice_take_any(&text, "[");
    struct slice rest = text, host = slice_take_until(&rest, bracketed ? ']' : ':');
    if (!host.size || host.size >= sizeof address->host || memchr(host.data, 0, host.size)) return false;
    memcpy(address->host, host.data, host.size);
    rest = slice_skip(text, host.size);
    if ((bracketed && !slice_take_any(&rest, "]")) || !parse_port(address, rest)) return false;
    if (inet_pton(bracketed ? AF_INET6 : AF_INET, address->host, address->ip) != 1)
        return !bracketed && is_host_name(address->host);
    address->ip_size = bracketed ? IPV6_SIZE : IPV4_SIZE;
    return true;
}

const char *address_mistake(const char *text)
{
    static const uint8_t wildcard[IPV6_SIZE];
    struct address address;
    if (address_parse(&address, slice_text(text)))
        return address.ip_size && memcmp(address.ip, wildcard, sizeof wildcard) == 0
                   ? "is a wildcard address, at which other hosts cannot reach this one"
                   : NULL;
    if (inet_pton(AF_INET6, text, address.ip) == 1)
        return "is an IPv6 address without brackets, so DNS omits it; write it like [fd00::1]:8080";
    bool is_url = strncmp(text + strspn(text, "abcdefghijklmnopqrstuvwxyz"), "://", 3) == 0;
    return is_url ? "is a URL, so DNS omits it; coordd dns serves only HOST or HOST:PORT" : NULL;
}
