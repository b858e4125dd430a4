/* `coordd import-zookeeper` copies the tree of a running ZooKeeper. A failed import is not rolled back, so that the
 * cluster keeps its znodes closed: a program that found an empty tree would initialize it. */
#include "base/base64.h"
#include "base/json_field.h"
#include "base/lines.h"
#include "coord/primitive/znode/znode_acl.h"
#include "coord/primitive/znode/znode_tree.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/table.h"
#include "coordd/cli/http/background.h"
#include "coordd/commands.h"
#include "coordd/zookeeper_source/source_walk.h"

#include <inttypes.h>
#include <jansson.h>
#include <signal.h>

static const struct usage usage = {
    .name = "import-zookeeper",
    .operands = "HOST:PORT[,...][/PATH]",
    .min_operands = 1,
    .max_operands = 1,
    .text =
        "Copies all znodes of a running ZooKeeper into a cluster that has none, with their data, stats, ACLs "
        "and sequence counters. Stop ZooKeeper's clients first; the import fails if the tree changes. "
        "Ephemeral znodes are left out, and container and TTL znodes become persistent.\n\n"
        "With /PATH, it copies only that subtree and its missing ancestors. Programs that use other znodes "
        "can keep running on both sides.\n\n"
        "No client can use the imported znodes until the import is complete. If the command fails or is "
        "interrupted, run it again.",
    .options = {
        {"check", NULL,
         "Change nothing, and list all that would stop the import; ZooKeeper's clients may keep running",
         true},
        {"source-auth-file", "FILE",
         "Digest credentials for ZooKeeper, normally the superuser's, with one USER:PASSWORD on each line",
         true},
        {"source-ca", "FILE", "Connect to ZooKeeper with TLS, and verify it with these CA certificates",
         true},
        {"source-cert", "FILE", "Connect to ZooKeeper with TLS, and present this client certificate", true},
        {"source-key", "FILE", "Private key of that certificate (default: the key in the --source-cert file)",
         true}}};

#define IMPORT_TARGET "/v1/zookeeper/import"
enum { BATCH_BYTES = 512 * 1024, BATCH_ZNODES = 2000, CREDENTIALS_MAX = 65536, SHOWN_PATH_MAX = 500 };
enum { ATTEMPT_MS = 30000, RETRY_MS = 120000, PROGRESS_MS = 5000 };

struct import {
    struct cli_args args;
    struct source_session source;
    struct background target;
    struct slice root;
    struct arena scratch;
    bool checks;
    size_t data_max; /* The limit of the cluster's ZooKeeper port; 0 until a large znode needs it. */
    uint64_t problems, stored_bytes; /* Only --check counts these. */
    int status;                      /* The exit code of a failure that has been reported. */
    /* The cluster stores one batch while the next one is read from the source. */
    struct buffer sent, batch, item;
    size_t sent_count, batch_count;
    uint64_t id, zxid, copied, data_bytes, ephemerals, rechecked;
    uint64_t progress_ms, ping_ms;
};

static void start_post(struct import *import, const char *target, struct slice body)
{
    struct request request = {.method = "POST",
                              .target = target,
                              .body = body,
                              .attempt_ms = ATTEMPT_MS,
                              .until_ms = import->id ? boot_ms() + RETRY_MS : 0};
    background_send(&import->target, &request);
}

/* Keeps the source's session alive until the request has finished. */
static void await_target(struct import *import)
{
    uint64_t interval_ms = (uint64_t)import->source.timeout_ms / 6 + 1;
    while (import->target.running) {
        if (boot_ms() >= import->ping_ms) {
            source_ping(&import->source);
            import->ping_ms = boot_ms() + interval_ms;
        }
        background_wait(&import->target, interval_ms);
    }
}

static bool finish_post(struct import *import)
{
    await_target(import);
    if (!import->target.succeeded) import->status = cli_failed(&import->args, &import->target.response);
    return import->target.succeeded;
}

static bool post(struct import *import, const char *target, struct slice body)
{
    start_post(import, target, body);
    return finish_post(import);
}

static bool progress_is_due(struct import *import)
{
    if (boot_ms() < import->progress_ms) return false;
    import->progress_ms = boot_ms() + PROGRESS_MS;
    return true;
}

static bool post_begin(struct import *import)
{
    struct json json = {.out = &import->item};
    import->item.size = 0;
    json_open(&json, '{');
    if (import->root.size > 1) json_text_field(&json, "path", import->root);
    if (import->checks) {
        json_bool_field(&json, "dry_run", true);
        json_uint_field(&json, "bytes", import->stored_bytes);
    }
    json_close(&json, '}');
    return post(import, IMPORT_TARGET, buffer_slice(&import->item));
}

static bool begin(struct import *import)
{
    while (post_begin(import)) {
        import->id = response_number(&import->target.response, "id");
        if (!json_is_true(json_object_get(import->target.response.json, "more"))) return true;
        if (progress_is_due(import))
            cli_message(&import->args, "deleting the znodes of an unfinished import");
    }
    return false;
}

static bool await_batch(struct import *import)
{
    if (!import->sent_count) return true;
    if (!finish_post(import)) return false;
    import->sent_count = 0;
    if (progress_is_due(import))
        cli_message(&import->args, "copied %" PRIu64 " znodes so far", import->copied);
    return true;
}

/* Only one batch is in flight, because the next one may contain its children. */
static bool send_batch(struct import *import)
{
    if (!import->batch_count) return true;
    if (!await_batch(import)) return false;
    buffer_printf(&import->batch, "],\"id\":%" PRIu64 "}", import->id);
    struct buffer unused = import->sent;
    import->sent = import->batch;
    import->sent_count = import->batch_count;
    import->batch = unused;
    import->batch.size = import->batch_count = 0;
    start_post(import, IMPORT_TARGET "/add", buffer_slice(&import->sent));
    return true;
}

static bool finish(struct import *import)
{
    char body[64];
    snprintf(body, sizeof body, "{\"id\":%" PRIu64 ",\"zxid\":%" PRIu64 "}", import->id,
             larger(import->zxid, import->source.zxid));
    return send_batch(import) && await_batch(import) &&
           post(import, IMPORT_TARGET "/finish", slice_text(body));
}

static void write_znode(const struct znode_copy *znode, struct buffer *out)
{
    struct json json = {.out = out};
    json_open(&json, '{');
    json_text_field(&json, "path", znode->path);
    json_open_field(&json, "acl", '[');
    const struct znode_acl *acl = znode->acl.items;
    for (size_t i = 0; i < znode->acl.count; i++) {
        json_open(&json, '{');
        json_uint_field(&json, "permissions", acl[i].permissions);
        json_text_field(&json, "scheme", acl[i].scheme);
        json_text_field(&json, "id", acl[i].id);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_uint_field(&json, "czxid", znode->stat.czxid);
    json_uint_field(&json, "mzxid", znode->stat.mzxid);
    json_uint_field(&json, "pzxid", znode->stat.pzxid);
    json_uint_field(&json, "ctime_ms", znode->stat.ctime_ms);
    json_uint_field(&json, "mtime_ms", znode->stat.mtime_ms);
    json_uint_field(&json, "sequence", znode->sequence);
    json_int_field(&json, "version", znode->stat.version);
    json_int_field(&json, "aversion", znode->stat.aversion);
    if (znode->offset) json_uint_field(&json, "offset", znode->offset);
    if (znode->null_data) json_bool_field(&json, "null_data", true);
    if (znode->data.size) {
        /* Escaped text can grow sixfold, and would then exceed the limit of a request. */
        buffer_add_text(out, ",\"data\":{\"base64\":\"");
        base64_encode(znode->data, out);
        buffer_add_text(out, "\"}");
    }
    json_close(&json, '}');
}

static bool fits(struct import *import, struct slice path, const char *what, size_t size, size_t max)
{
    return size <= max ||
           SOURCE_FAILURE(&import->source, "the %s of %.*s has %zu bytes, but the limit is %zu", what,
                          (int)lesser(path.size, SHOWN_PATH_MAX), (const char *)path.data, size, max);
}

/* The application must also be able to write its znodes. A caller that may not read metrics cannot check that. */
static size_t read_data_max(struct import *import)
{
    static const char metric[] = "\ncoordd_zookeeper_data_max_bytes ";
    struct response response = {0};
    size_t max = ZNODE_LARGE_DATA_MAX;
    await_target(import);
    if (client_send(import->target.client, &(struct request){.target = "/metrics", .accept = "text/plain"},
                    &response)) {
        const char *line = strstr((const char *)response.body.data, metric);
        max = line ? strtoull(line + strlen(metric), NULL, 10) : ZNODE_DATA_MAX;
    }
    response_free(&response);
    cli_message(&import->args, "znodes above 1 MiB need a sufficient --zookeeper-request-mb on every node");
    return max;
}

/* The cluster never changes an ancestor that exists, so an ancestor must fit into one piece. */
static size_t data_max_of(struct import *import, const struct znode_copy *znode)
{
    if (znode->data.size <= ZNODE_DATA_MAX || znode->path.size < import->root.size) return ZNODE_DATA_MAX;
    if (!import->data_max) import->data_max = read_data_max(import);
    return import->data_max;
}

/* Sets the path and the ACL of `stored`, which are valid until the next call. */
static bool is_importable(struct import *import, const struct znode_copy *znode, struct znode *stored)
{
    arena_reset(&import->scratch);
    stored->path = znode->path;
    if (!fits(import, znode->path, "path", znode->path.size, ZNODE_PATH_MAX) ||
        !fits(import, znode->path, "data", znode->data.size, data_max_of(import, znode)))
        return false;
    if (!znode_path_is_valid(znode->path))
        return SOURCE_FAILURE(&import->source, "current versions of ZooKeeper forbid the path %.*s",
                              SLICE_ARGS(znode->path));
    return (znode->acl.count <= ZNODE_ACL_ENTRIES_MAX &&
            znode_acl_pack(&import->scratch, znode->acl, &stored->acl)) ||
           SOURCE_FAILURE(&import->source, "the ACL of %.*s is empty, or exceeds %d entries or %d bytes",
                          SLICE_ARGS(znode->path), ZNODE_ACL_ENTRIES_MAX, ZNODE_ACL_BYTES_MAX);
}

static bool leaves_out(struct import *import, const struct znode_copy *znode)
{
    bool quotas = slice_is(znode->path, SOURCE_QUOTAS), ephemeral = znode->kind == ZNODE_IS_EPHEMERAL;
    if (quotas && znode->stat.children)
        cli_message(&import->args, "warning: ZooKeeper's quotas are left out");
    if (ephemeral && !import->ephemerals++ && !import->checks)
        cli_message(&import->args,
                    "warning: %.*s is ephemeral, so its client may still be running and holding a lock",
                    SLICE_ARGS(znode->path));
    return quotas || ephemeral;
}

static bool add_piece(struct import *import, const struct znode_copy *znode)
{
    import->item.size = 0;
    write_znode(znode, &import->item);
    bool full = import->batch_count == BATCH_ZNODES || import->batch.size + import->item.size > BATCH_BYTES;
    if (full && !send_batch(import)) return false;
    buffer_add_text(&import->batch, import->batch_count++ ? "," : "{\"znodes\":[");
    buffer_add_slice(&import->batch, buffer_slice(&import->item));
    return true;
}

static bool copy_znode(void *context, const struct znode_copy *znode)
{
    struct import *import = context;
    import->zxid =
        larger(larger(import->zxid, znode->stat.czxid), larger(znode->stat.mzxid, znode->stat.pzxid));
    if (leaves_out(import, znode)) return true;
    if (!is_importable(import, znode, &(struct znode){0})) return false;
    struct znode_copy piece = *znode;
    piece.data.size = lesser(znode->data.size, ZNODE_DATA_MAX);
    if (!add_piece(import, &piece)) return false;
    while ((piece.offset += ZNODE_DATA_MAX) < znode->data.size) {
        piece.data = slice_of(znode->data.data + piece.offset,
                              lesser(znode->data.size - piece.offset, ZNODE_DATA_MAX));
        if (!add_piece(import, &piece)) return false;
    }
    import->copied++;
    import->data_bytes += znode->data.size;
    return true;
}

static bool count_rechecked(void *context, const struct znode_copy *znode)
{
    (void)znode;
    struct import *import = context;
    import->rechecked++;
    if (progress_is_due(import))
        cli_message(&import->args, "checked %" PRIu64 " znodes for changes", import->rechecked);
    return true;
}

static bool list_problem(void *context, const struct znode_copy *znode)
{
    (void)znode;
    struct import *import = context;
    import->problems++;
    import->item.size = 0;
    table_add_text(&import->item, import->source.error);
    printf("%.*s\n", SLICE_ARGS(buffer_slice(&import->item)));
    return true;
}

static bool check_znode(void *context, const struct znode_copy *znode)
{
    struct import *import = context;
    struct znode stored = {0};
    if (leaves_out(import, znode)) return true;
    if (!is_importable(import, znode, &stored)) list_problem(import, znode);
    import->copied++;
    import->data_bytes += znode->data.size;
    import->stored_bytes += znode_new_bytes(&stored, znode->data);
    if (progress_is_due(import))
        cli_message(&import->args, "checked %" PRIu64 " znodes so far", import->copied);
    return true;
}

static bool read_credentials(struct import *import, const char *file, struct buffer *lines)
{
    struct buffer content = {0};
    bool good = cli_input(&import->args, file, CREDENTIALS_MAX, &content);
    if (!good) import->status = EXIT_USAGE;
    struct lines reader = {.max = CREDENTIALS_MAX, .input = buffer_slice(&content), .ended = true};
    while (good && lines_next(&reader)) {
        struct slice line = reader.text;
        if (!line.size) continue;
        if (!memchr(line.data, ':', line.size) || !utf8_valid(line)) {
            cli_message(&import->args, "each line of --source-auth-file %s must be USER:PASSWORD in UTF-8",
                        file);
            import->status = EXIT_USAGE;
        }
        good = !import->status;
        buffer_add_slice(lines, line);
        buffer_add_text(lines, "\n");
    }
    if (*reader.error) {
        cli_message(&import->args, "--source-auth-file %s, line %llu: %s", file, reader.number, reader.error);
        import->status = EXIT_USAGE;
    }
    lines_free(&reader);
    buffer_free(&content);
    return good && !import->status;
}

static bool usage_error(struct import *import, const char *message)
{
    cli_message(&import->args, "%s", message);
    import->status = EXIT_USAGE;
    return false;
}

static bool open_source(struct import *import)
{
    const struct cli_args *args = &import->args;
    const char *operand = args->operands[0];
    struct slice hosts = slice_of(operand, strcspn(operand, "/"));
    import->root = slice_text(operand[hosts.size] ? operand + hosts.size : "/");
    struct certificate_files files = {.ca = {"--source-ca", cli_option(args, "source-ca")},
                                      .cert = {"--source-cert", cli_option(args, "source-cert")},
                                      .key = {"--source-key", cli_option(args, "source-key")}};
    if (!source_hosts_are_valid(hosts) || !znode_path_is_valid(import->root))
        return usage_error(
            import, "write the source like zk1:2181,zk2:2181, or like zk1:2181,zk2:2181/solr for a subtree");
    if (files.key.path && !files.cert.path) return usage_error(import, "--source-key needs --source-cert");
    char error[512];
    SSL_CTX *tls = NULL;
    if ((files.ca.path || files.cert.path) && !(tls = source_tls(&files, error, sizeof error)))
        return usage_error(import, error);
    const char *file = cli_option(args, "source-auth-file");
    struct buffer credentials = {0};
    bool open = (!file || read_credentials(import, file, &credentials)) &&
                source_open(&import->source, &(struct source){hosts, tls, buffer_slice(&credentials)});
    SSL_CTX_free(tls);
    buffer_free(&credentials);
    return open && source_has_root(&import->source, import->root);
}

static int report_source_failure(const struct import *import)
{
    const struct source_session *source = &import->source;
    if (source->unreachable) {
        cli_message(&import->args, "cannot read from ZooKeeper: %s", source->error);
        return EXIT_NO_RESPONSE;
    }
    cli_message(&import->args, "%s", source->error);
    if (source->denied)
        cli_message(&import->args,
                    "%simport from a private copy of ZooKeeper with skipACL=yes, which needs neither a "
                    "superuser nor SASL",
                    cli_option(&import->args, "source-auth-file")
                        ? ""
                        : "authenticate as its superuser with --source-auth-file or --source-cert, or ");
    return source->denied ? EXIT_DENIED : EXIT_REJECTED;
}

/* An import that fills the disks also stops the writes of all other applications. */
static void check_disks(struct import *import)
{
    uint64_t needed = 2 * import->stored_bytes; /* The log or a compaction holds a second copy. */
    struct response cluster = {0};
    if (!client_send(import->target.client, &(struct request){.target = "/v1/cluster"}, &cluster))
        cli_message(&import->args,
                    "warning: cannot read /v1/cluster; check that each node has %" PRIu64
                    " bytes of free disk space",
                    needed);
    const json_t *members = json_object_get(cluster.json, "members");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *name;
        json_t *disk, *free_bytes;
        if (json_unpack(json_array_get(members, i), "{s:s,s:o,s:o}", "name", &name, "disk", &disk,
                        "disk_free_bytes", &free_bytes) != 0 ||
            !json_is_string(disk))
            continue;
        uint64_t available =
            strcmp(json_string_value(disk), "full") == 0 ? 0 : (uint64_t)json_integer_value(free_bytes);
        if (available >= needed) continue;
        import->problems++;
        printf("the node %s has %" PRIu64 " bytes of free disk space, but the import needs about %" PRIu64
               "\n",
               name, available, needed);
    }
    response_free(&cluster);
}

static int check(struct import *import)
{
    if (!open_source(import) ||
        !source_walk(&import->source, &(struct source_plan){.root = import->root,
                                                            .visit = check_znode,
                                                            .unreadable = list_problem,
                                                            .context = import}))
        return import->status ? import->status : report_source_failure(import);
    fflush(stdout);
    import->problems += !post_begin(import);
    if (import->status != EXIT_NO_RESPONSE) check_disks(import);
    printf("Checked %" PRIu64 " znodes with %" PRIu64 " bytes of data. Ephemeral znodes: %" PRIu64
           ". Problems: %" PRIu64 ".\n",
           import->copied, import->data_bytes, import->ephemerals, import->problems);
    if (import->status) return import->status;
    return import->problems ? EXIT_REJECTED : EXIT_DONE;
}

static int run(struct import *import)
{
    if (open_source(import) && begin(import) &&
        source_walk(&import->source, &(struct source_plan){.root = import->root,
                                                           .visit = copy_znode,
                                                           .recheck = count_rechecked,
                                                           .context = import}) &&
        finish(import)) {
        printf("Imported %" PRIu64 " znodes with %" PRIu64
               " bytes of data. Ephemeral znodes left out: %" PRIu64 ".\n",
               import->copied, import->data_bytes, import->ephemerals);
        return EXIT_DONE;
    }
    int status = import->status ? import->status : report_source_failure(import);
    await_target(import);
    if (import->id)
        cli_message(&import->args,
                    "the cluster rejects %s until an import is complete; run this "
                    "command again, or cancel the import with DELETE " IMPORT_TARGET,
                    import->root.size > 1 ? "requests for that subtree" : "ZooKeeper sessions");
    return status;
}

int import_zookeeper_command(int argc, char **argv)
{
    struct import import = {0};
    int status;
    if (!cli_read(&import.args, &usage, argc, argv, &status)) return status;
    if (!(import.target.client = cli_client(&import.args))) return EXIT_NO_RESPONSE;
    signal(SIGPIPE, SIG_IGN);
    import.checks = cli_option(&import.args, "check");
    status = import.checks ? check(&import) : run(&import);
    arena_free(&import.scratch);
    source_close(&import.source);
    client_close(import.target.client);
    response_free(&import.target.response);
    buffer_free(&import.sent);
    buffer_free(&import.batch);
    buffer_free(&import.item);
    return status;
}
