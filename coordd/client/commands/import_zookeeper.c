/* `coordd import-zookeeper` copies the tree of a running ZooKeeper. A failed import is not rolled back, so that the
 * cluster keeps rejecting sessions: a program that found an empty tree would initialize it. */
#include "base/base64.h"
#include "base/json_field.h"
#include "coordd/client/cli_args.h"
#include "coordd/client/commands/import_access.h"
#include "coordd/client/http/background.h"
#include "coordd/commands.h"
#include "coordd/zookeeper_source/source_walk.h"

#include <inttypes.h>
#include <jansson.h>
#include <signal.h>

static const struct usage usage = {
    .name = "import-zookeeper",
    .operands = "HOST:PORT[,...]",
    .min_operands = 1,
    .max_operands = 1,
    .text =
        "Copies all znodes of a running ZooKeeper into a cluster that has none, with their data, stats, ACLs "
        "and sequence counters. Stop ZooKeeper's clients first; the import fails if the tree changes. "
        "Ephemeral znodes are left out, and container and TTL znodes become persistent.\n\n"
        "The cluster rejects ZooKeeper sessions until the import is complete. If the command fails or is "
        "interrupted, run it again.",
    .options = {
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
    int status; /* The exit code of a failure that has been reported. */
    /* The cluster stores one batch while the next one is read from the source. */
    struct buffer sent, batch, item;
    size_t sent_count, batch_count;
    uint64_t id, zxid, copied, data_bytes, ephemerals, rechecked;
    uint64_t progress_ms, ping_ms;
    bool has_acls;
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

static bool begin(struct import *import)
{
    while (post(import, IMPORT_TARGET, SLICE(""))) {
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
    import->copied += import->sent_count;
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

static bool leaves_out(struct import *import, const struct znode_copy *znode)
{
    bool quotas = slice_is(znode->path, SOURCE_QUOTAS), ephemeral = znode->kind == ZNODE_IS_EPHEMERAL;
    if (quotas && znode->stat.children)
        cli_message(&import->args, "warning: ZooKeeper's quotas are left out");
    if (ephemeral && !import->ephemerals++)
        cli_message(&import->args,
                    "warning: %.*s is ephemeral, so its client may still be running and holding a lock",
                    SLICE_ARGS(znode->path));
    return quotas || ephemeral;
}

static bool copy_znode(void *context, const struct znode_copy *znode)
{
    struct import *import = context;
    import->zxid =
        larger(larger(import->zxid, znode->stat.czxid), larger(znode->stat.mzxid, znode->stat.pzxid));
    if (leaves_out(import, znode)) return true;
    if (!fits(import, znode->path, "path", znode->path.size, ZNODE_PATH_MAX) ||
        !fits(import, znode->path, "data", znode->data.size, ZNODE_DATA_MAX))
        return false;
    import->has_acls = import->has_acls || import_is_protected(znode);
    import->item.size = 0;
    write_znode(znode, &import->item);
    bool full = import->batch_count == BATCH_ZNODES || import->batch.size + import->item.size > BATCH_BYTES;
    if (full && !send_batch(import)) return false;
    buffer_add_text(&import->batch, import->batch_count++ ? "," : "{\"znodes\":[");
    buffer_add_slice(&import->batch, buffer_slice(&import->item));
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

static bool read_credentials(struct import *import, const char *file, struct buffer *lines)
{
    struct buffer content = {0};
    bool good = cli_input(&import->args, file, CREDENTIALS_MAX, &content);
    if (!good) import->status = EXIT_USAGE;
    for (struct slice rest = utf8_skip_bom(buffer_slice(&content)); good && rest.size;) {
        struct slice line = slice_take_until(&rest, '\n');
        if (line.size && line.data[line.size - 1] == '\r') line.size--;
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
    buffer_free(&content);
    return good;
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
    struct slice hosts = slice_text(args->operands[0]);
    struct certificate_files files = {.ca = {"--source-ca", cli_option(args, "source-ca")},
                                      .cert = {"--source-cert", cli_option(args, "source-cert")},
                                      .key = {"--source-key", cli_option(args, "source-key")}};
    if (!source_hosts_are_valid(hosts))
        return usage_error(
            import, "write the source like zk1:2181,zk2:2181, without a chroot; the whole tree is copied");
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
    return open;
}

static int report_source_failure(const struct import *import)
{
    const struct source_session *source = &import->source;
    if (source->unreachable) {
        cli_message(&import->args, "cannot read from ZooKeeper: %s", source->error);
        return EXIT_NO_RESPONSE;
    }
    cli_message(&import->args, "%s%s", source->error,
                source->denied ? "; authenticate as its superuser with --source-auth-file or --source-cert"
                               : "");
    return source->denied ? EXIT_DENIED : EXIT_REJECTED;
}

static int run(struct import *import)
{
    if (open_source(import) && begin(import) &&
        source_walk(&import->source, copy_znode, count_rechecked, import) && finish(import)) {
        printf("Imported %" PRIu64 " znodes with %" PRIu64
               " bytes of data. Ephemeral znodes left out: %" PRIu64 ".\n",
               import->copied, import->data_bytes, import->ephemerals);
        if (import->has_acls) import_warn_if_open(&import->args, import->target.client);
        return EXIT_DONE;
    }
    int status = import->status ? import->status : report_source_failure(import);
    await_target(import);
    if (import->id)
        cli_message(&import->args,
                    "the cluster rejects ZooKeeper sessions until an import is complete; run this "
                    "command again, or cancel the import with DELETE " IMPORT_TARGET);
    return status;
}

int import_zookeeper_command(int argc, char **argv)
{
    struct import import = {0};
    int status;
    if (!cli_read(&import.args, &usage, argc, argv, &status)) return status;
    if (!(import.target.client = cli_client(&import.args))) return EXIT_NO_RESPONSE;
    signal(SIGPIPE, SIG_IGN);
    status = run(&import);
    source_close(&import.source);
    client_close(import.target.client);
    response_free(&import.target.response);
    buffer_free(&import.sent);
    buffer_free(&import.batch);
    buffer_free(&import.item);
    return status;
}
