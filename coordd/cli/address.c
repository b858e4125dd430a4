#include "coordd/cli/address.h"

#include "base/host_port.h"

#include <arpa/inet.h>

static bool is_host_name(const char *host)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    bool numeric = !host[strspn(host, "0123456789.")];
    return !numeric && !host[strspn(host, allowed)] && *host != '-' && *host != '.' && !strstr(host, "..");
}

bool address_parse(struct address *address, struct slice text)
{
    *address = (struct address){0};
    struct host_port parsed = host_port_parse(text);
    struct slice host = parsed.host;
    if (!parsed.is_unambiguous || (parsed.has_colon && !(parsed.has_valid_port && parsed.number)))
        return false;
    if (!host.size || host.size >= sizeof address->host || memchr(host.data, 0, host.size)) return false;
    memcpy(address->host, host.data, host.size);
    address->port = (uint16_t)parsed.number;
    if (inet_pton(parsed.bracketed ? AF_INET6 : AF_INET, address->host, address->ip) != 1)
        return !parsed.bracketed && is_host_name(address->host);
    address->ip_size = parsed.bracketed ? IPV6_SIZE : IPV4_SIZE;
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
