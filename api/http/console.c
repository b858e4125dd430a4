#include "api/http/console.h"

#include "api/embedded.h"
#include "base/check.h"

#include <stdio.h>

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

/* CMakeLists.txt embeds only files with these extensions. */
static const char *type_of(const struct embedded_file *file)
{
    const char *extension = strrchr(file->name, '.');
    if (strcmp(extension, ".html") == 0) return "text/html; charset=utf-8";
    if (strcmp(extension, ".js") == 0) return "text/javascript; charset=utf-8";
    if (strcmp(extension, ".css") == 0) return "text/css; charset=utf-8";
    CHECK(strcmp(extension, ".svg") == 0);
    return "image/svg+xml";
}

/* The header may list several tags, and a proxy that compresses responses marks them as weak (W/). */
static bool has_tag(struct slice if_none_match, uint64_t tag)
{
    char quoted[24];
    int size = snprintf(quoted, sizeof quoted, "\"%llu\"", (unsigned long long)tag);
    if (!if_none_match.size) return false;
    return slice_is(if_none_match, "*") ||
           memmem(if_none_match.data, if_none_match.size, quoted, (size_t)size);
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
    if (has_tag(if_none_match, file->digest)) return reply;
    buffer_add(body, file->bytes, file->size);
    reply.status = 200;
    reply.type = type_of(file);
    return reply;
}
