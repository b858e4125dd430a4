#include "api/http/console.h"

#include "api/embedded.h"

/* Scripts come only from this node and cannot turn strings into markup. No other page may frame the console. */
#define POLICY                                                                                               \
    "default-src 'self'; require-trusted-types-for 'script'; frame-ancestors 'none'; base-uri 'none'; "      \
    "form-action 'none'"

extern const struct embedded_file console_files[];

static bool redirects(struct slice path)
{
    return slice_is(path, "/") || slice_is(path, "/ui");
}

static const struct embedded_file *find(struct slice path)
{
    return embedded_find(console_files, path, CONSOLE_PATH, "index.html");
}

bool console_has(struct slice path)
{
    return redirects(path) || find(path);
}

struct reply console_reply(struct slice path, struct slice if_none_match, struct buffer *body)
{
    if (redirects(path)) {
        /* The location is relative, so that it also works behind a proxy that adds a path prefix. */
        buffer_add_slice(body, SLICE("The web console is at ui/, and the manual is at llms.txt.\n"));
        return (struct reply){.status = 302, .type = "text/plain; charset=utf-8", .location = "ui/"};
    }
    const struct embedded_file *file = find(path);
    /* The tag depends only on the contents, so all nodes behind a load balancer agree on it. */
    struct reply reply = {
        .status = 304, .tagged = true, .revision = file->digest, .policy = POLICY, .revalidate = true};
    if (embedded_is_unchanged(file, if_none_match)) return reply;
    buffer_add(body, file->bytes, file->size);
    reply.status = 200;
    reply.type = embedded_type(file);
    return reply;
}
