/* See host_port.h. */
#include "base/host_port.h"

static size_t size_before_last_colon(struct slice text)
{
    for (size_t size = text.size; size--;)
        if (text.data[size] == ':') return size;
    return text.size;
}

static void read_port(struct host_port *address, struct slice port)
{
    size_t digits = 0;
    while (slice_starts_with_digit(slice_skip(port, digits))) digits++;
    address->port = port;
    address->is_numeric = digits && digits == port.size;
    if (!address->is_numeric) return;
    address->number = digits > 9 ? UINT64_MAX : slice_take_number(&port, digits);
    address->has_valid_port = digits <= PORT_DIGITS_MAX && address->number <= UINT16_MAX;
}

struct host_port host_port_parse(struct slice text)
{
    bool opens = slice_starts_with(text, SLICE("["));
    const uint8_t *close = opens ? memchr(text.data, ']', text.size) : NULL;
    size_t size = close ? (size_t)(close - text.data) + 1 : size_before_last_colon(text);
    struct host_port address = {.written_host = slice_of(text.data, size), .bracketed = close != NULL};
    struct slice rest = slice_skip(text, size);
    address.host = close ? slice_of(text.data + 1, size - 2) : address.written_host;
    address.has_colon = slice_take_any(&rest, ":");
    if (address.has_colon) read_port(&address, rest);
    if (close)
        address.is_unambiguous = address.has_colon || !rest.size;
    else
        address.is_unambiguous = !opens && !(size && memchr(text.data, ':', size));
    return address;
}

bool host_is_wildcard(struct slice written_host)
{
    return !written_host.size || slice_is(written_host, "*") || slice_is(written_host, "0.0.0.0") ||
           slice_is(written_host, "[::]");
}
