/* See bundle.h. */
#include "coordd/cli/commands/bundle.h"

#include <jansson.h>
#include <sys/stat.h>
#include <time.h>

/* --- the archive --- */

enum { BLOCK_SIZE = 512 };
static const char zeroes[2 * BLOCK_SIZE];

/* The POSIX ustar header. Its numbers are octal strings. */
struct tar_header {
    char name[100], mode[8], owner[8], group[8], size[12], time[12], checksum[8], type, link[100], magic[6],
        version[2], unused[247];
};
_Static_assert(sizeof(struct tar_header) == BLOCK_SIZE, "a header fills one block");

static void add_file(struct bundle *bundle, const char *name, struct slice content)
{
    struct tar_header header = {.mode = "0000600",
                                .owner = "0000000",
                                .group = "0000000",
                                .type = '0',
                                .magic = "ustar",
                                .version = {'0', '0'}};
    unsigned sum = 0;
    snprintf(header.name, sizeof header.name, "coordd-bundle/%u/%s", bundle->nodes, name);
    snprintf(header.size, sizeof header.size, "%011o", (unsigned)content.size);
    snprintf(header.time, sizeof header.time, "%011o", (unsigned)time(NULL));
    memset(header.checksum, ' ', sizeof header.checksum);
    for (size_t i = 0; i < sizeof header; i++) sum += ((const uint8_t *)&header)[i];
    snprintf(header.checksum, sizeof header.checksum, "%06o", sum & 0777777);
    fwrite(&header, 1, sizeof header, bundle->file);
    if (content.size) fwrite(content.data, 1, content.size, bundle->file);
    fwrite(zeroes, 1, (BLOCK_SIZE - content.size % BLOCK_SIZE) % BLOCK_SIZE, bundle->file);
}

bool bundle_create(struct bundle *bundle, const char *path)
{
    umask(077);
    *bundle = (struct bundle){.file = fopen(path, "wxe")};
    return bundle->file != NULL;
}

bool bundle_finish(struct bundle *bundle)
{
    fwrite(zeroes, 1, sizeof zeroes, bundle->file);
    bool failed = ferror(bundle->file);
    return fclose(bundle->file) == 0 && !failed;
}

/* --- the contents --- */

static void verbatim(const struct response *response, struct buffer *out)
{
    buffer_add_slice(out, buffer_slice(&response->body));
}

/* The name of a circuit breaker is often a URL, which may contain a credential. */
static void without_breakers(const struct response *response, struct buffer *out)
{
    for (struct slice rest = buffer_slice(&response->body); rest.size;) {
        struct slice line = slice_take_until(&rest, '\n');
        if (!slice_starts_with(line, SLICE("coordd_breaker_")))
            buffer_printf(out, "%.*s\n", SLICE_ARGS(line));
    }
}

/* The name of a key or of a rate limiter may be a session ID or an API key. */
static void without_objects(const struct response *response, struct buffer *out)
{
    const json_t *requests = json_object_get(response->json, "requests");
    for (size_t i = 0; i < json_array_size(requests); i++)
        json_object_del(json_array_get(requests, i), "object");
    char *text = json_dumps(response->json, JSON_COMPACT);
    if (text) buffer_add_text(out, text);
    free(text);
}

#define EVENTS "/v1/events?consistency=stale&limit=1000&kind="

/* All of these work without a quorum. The audit trail is left out, because clients write its reasons and arguments. */
static const struct source {
    const char *file, *target;
    void (*copy)(const struct response *response, struct buffer *out);
} sources[] = {
    {"health.json", "/livez", verbatim},
    {"metrics.txt", "/metrics", without_breakers},
    {"stats.json", "/v1/stats", verbatim},
    {"clients.json", "/v1/clients", verbatim},
    {"slow-requests.json", "/v1/slow-requests", without_objects},
    {"events-leader.json", EVENTS "leader", verbatim},
    {"events-member.json", EVENTS "member", verbatim},
    {"events-level.json", EVENTS "level", verbatim},
    {"events-disk.json", EVENTS "disk", verbatim},
    {"events-backup.json", EVENTS "backup", verbatim},
};

static void add_response(struct bundle *bundle, const struct source *source, const struct response *response,
                         struct buffer *notes)
{
    struct buffer content = {0};
    if (response->status != 200) {
        buffer_printf(notes, "%s is missing: %s\n", source->file, response->reason);
        return;
    }
    source->copy(response, &content);
    add_file(bundle, source->file, buffer_slice(&content));
    buffer_free(&content);
}

void bundle_add_node(struct bundle *bundle, struct client *client, const struct response *status)
{
    struct buffer notes = {0};
    struct response response = {0};
    bundle->nodes++;
    buffer_printf(&notes, "endpoint: %s\ncollected by: coordd " COORDD_VERSION "\n", client_node(client));
    add_response(bundle, &(struct source){.file = "cluster.json", .copy = verbatim}, status, &notes);
    for (size_t i = 0; status->status && i < sizeof sources / sizeof *sources; i++) {
        client_send(client, &(struct request){.target = sources[i].target, .until_ms = 1}, &response);
        add_response(bundle, &sources[i], &response, &notes);
    }
    add_file(bundle, "notes.txt", buffer_slice(&notes));
    response_free(&response);
    buffer_free(&notes);
}
