#include "api/http/origin_check.h"

#include "base/host_port.h"
#include "base/memory.h"

#include <arpa/inet.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>

enum { HOST_MAX = 255 };

struct origin_check {
    bool any, any_address;
    struct buffer names; /* lower case, each followed by a NUL */
};

static bool same_text(struct slice a, const char *lower, size_t size)
{
    if (a.size != size) return false;
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = a.data[i];
        if (byte >= 'A' && byte <= 'Z') byte |= 0x20;
        if (byte != (uint8_t)lower[i]) return false;
    }
    return true;
}

/* Cuts ":PORT" off; addresses in brackets keep them. False when it is no host at all. */
static bool host_name(struct slice authority, struct slice *name)
{
    struct host_port address = host_port_parse(authority);
    *name = address.written_host;
    if (!address.is_unambiguous || !address.host.size) return false;
    if (address.port.size && (!address.is_numeric || address.port.size > PORT_DIGITS_MAX)) return false;
    if (name->size > 1 && name->data[name->size - 1] == '.') name->size--;
    return name->size <= HOST_MAX;
}

static void add_name(struct origin_check *gate, struct slice name)
{
    if (!name.size || name.size > HOST_MAX) return;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        buffer_add_byte(&gate->names, byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte);
    }
    buffer_add_byte(&gate->names, 0);
}

/* A Unix socket has no host: who asks there says localhost. */
static void add_listen_host(struct origin_check *gate, struct slice listen)
{
    struct slice name;
    if (slice_starts_with(listen, SLICE("unix:"))) return;
    if (slice_starts_with(listen, SLICE("http://"))) listen = slice_skip(listen, 7);
    if (slice_starts_with(listen, SLICE("https://"))) listen = slice_skip(listen, 8);
    gate->any_address |= slice_starts_with(listen, SLICE(":"));
    if (!host_name(listen, &name)) return;
    add_name(gate, name);
    gate->any_address |= host_is_wildcard(name);
}

struct origin_check *origin_check_new(const char *listen, const char *node, const char *hosts)
{
    struct origin_check *gate = memory_new(sizeof *gate);
    add_name(gate, SLICE("127.0.0.1"));
    add_name(gate, SLICE("localhost"));
    add_name(gate, SLICE("[::1]"));
    if (node) add_name(gate, slice_text(node));
    for (size_t size; *(listen += strspn(listen, ", ")); listen += size) {
        size = strcspn(listen, ", ");
        add_listen_host(gate, slice_of(listen, size));
    }
    while (hosts && *hosts) {
        hosts += strspn(hosts, ", ");
        size_t size = strcspn(hosts, ", ");
        if (size == 1 && *hosts == '*') gate->any = true;
        add_name(gate, slice_of(hosts, size));
        hosts += size;
    }
    return gate;
}

void origin_check_free(struct origin_check *gate)
{
    buffer_free(&gate->names);
    free(gate);
}

static bool is_listed(const struct origin_check *gate, struct slice name)
{
    const char *at = (const char *)gate->names.data, *end = at + gate->names.size;
    for (size_t size; at < end; at += size + 1) {
        size = strlen(at);
        if (same_text(name, at, size)) return true;
    }
    return false;
}

/* A wildcard does not count, because others may control the DNS records of some names that it covers. OpenSSL
 * would match a name that starts with a dot against every subdomain. */
static bool has_name(X509 *certificate, struct slice name)
{
    return certificate && name.data[0] != '.' &&
           X509_check_host(certificate, (const char *)name.data, name.size,
                           X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1;
}

static bool has_address(X509 *certificate, const void *address, size_t size)
{
    return certificate && X509_check_ip(certificate, address, size, 0) == 1;
}

static bool is_allowed_address(const struct origin_check *gate, X509 *certificate, struct slice name)
{
    char text[INET6_ADDRSTRLEN + 2];
    if (name.size >= sizeof text) return false;
    bool six = name.data[0] == '[';
    if (six) name = slice_of(name.data + 1, name.size - 2);
    memcpy(text, name.data, name.size);
    text[name.size] = 0;
    struct in_addr four;
    struct in6_addr address;
    if (six)
        return inet_pton(AF_INET6, text, &address) == 1 &&
               (gate->any_address || IN6_IS_ADDR_LOOPBACK(&address) ||
                has_address(certificate, &address, sizeof address));
    if (inet_pton(AF_INET, text, &four) != 1) return false;
    return gate->any_address || ntohl(four.s_addr) >> 24 == 127 ||
           has_address(certificate, &four, sizeof four);
}

static bool check_host(const struct origin_check *gate, const struct request_head *head,
                       struct problem *problem)
{
    struct slice name;
    X509 *certificate = head->tls ? SSL_get_certificate(head->tls) : NULL;
    if (!head->host.data && head->version < HEAD_VERSION_1_1) return true; /* no browser asks so */
    if (!head->host.data) {
        problem->outcome = OUTCOME_BAD_REQUEST;
        problem->detail = SLICE("the request has no Host header");
    } else if (!host_name(head->host, &name)) {
        problem->outcome = OUTCOME_BAD_REQUEST;
        problem->detail = SLICE("the Host header is malformed");
    } else if (gate->any || is_listed(gate, name) || is_allowed_address(gate, certificate, name) ||
               has_name(certificate, name)) {
        return true;
    } else {
        problem->outcome = OUTCOME_BAD_HOST;
        problem->detail = SLICE("this node does not accept the name in the Host header; start the node with "
                                "--hosts NAME (without the port), or connect by IP address");
    }
    return false;
}

/* A page may ask the server that it came from: then Origin is http(s):// and the Host of the request. */
static bool same_origin(struct slice origin, struct slice host)
{
    if (slice_starts_with(origin, SLICE("http://")))
        origin = slice_skip(origin, 7);
    else if (slice_starts_with(origin, SLICE("https://")))
        origin = slice_skip(origin, 8);
    else
        return false;
    return slice_equal(origin, host);
}

static bool check_site(const struct request_head *head, struct problem *problem)
{
    bool foreign =
        slice_is(head->site, "cross-site") || (head->origin.size && !same_origin(head->origin, head->host));
    if (!foreign) return true;
    problem->outcome = OUTCOME_CROSS_SITE;
    problem->detail = SLICE("the request comes from a web page of another origin; serve the page and coordd "
                            "from the same origin");
    return false;
}

/* NULL, or what others on the way may have read differently. */
static const char *unclear_head(const struct request_head *head)
{
    if (head->nameless) return "a header has no name; folded header lines are not supported";
    if (head->hosts > 1) return "the request has more than one Host header";
    if (head->lengths + head->codings > 1)
        return "the request has more than one Content-Length or Transfer-Encoding header; send only one";
    if (head->codings && head->version < HEAD_VERSION_1_1)
        return "Transfer-Encoding requires HTTP/1.1; use Content-Length with HTTP/1.0";
    return head->invalid;
}

bool origin_check_admits(const struct origin_check *gate, const struct request_head *head, bool open,
                         struct problem *problem)
{
    /* This check comes first, because only its error closes the connection. */
    const char *unclear = unclear_head(head);
    if (unclear) {
        problem->outcome = OUTCOME_BAD_REQUEST;
        problem->detail = slice_text(unclear);
        return false;
    }
    if (head->header_bytes > HEAD_BYTES_MAX &&
        head->header_bytes - url_key_allowance(head->target) > HEAD_BYTES_MAX) {
        problem->outcome = OUTCOME_HEADERS_TOO_LARGE;
        problem->detail = SLICE("the URL and headers exceed 16 KiB; move long parameters into the body");
        problem->limit = HEAD_BYTES_MAX;
        return false;
    }
    return open || (check_host(gate, head, problem) && check_site(head, problem));
}
