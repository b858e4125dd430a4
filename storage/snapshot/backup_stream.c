/* See backup_stream.h. */
#include "storage/snapshot/backup_stream.h"

#include "base/memory.h"
#include "base/resource.h"
#include "coord/level.h"
#include "coord/store/memtable.h"
#include "coord/store/stored.h"
#include "storage/snapshot/backup.h"
#include "storage/datadir_internal.h"
#include "storage/snapshot/snapshot_chunk.h"
#include "storage/state/state_view.h"
#include "storage/worker.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

enum { CHUNK_BYTES = SNAPSHOT_CHUNK_MAX / 2, PIPE_BYTES = 1 << 20, POLL_MS = 20, STALL_MS = 60000 };
enum pass_kind { MEASURE, SEND, PASSES };

struct backup_stream {
    struct backup_head head;
    struct snapshot_place place;
    struct state_view *views[PASSES];
    struct memtable changes;
    int pipe[2];
    struct worker *worker;
    _Atomic uint64_t size, unread_bytes;
    struct spool *_Atomic spool;
    struct buffer piece; /* on its way into the pipe */
    size_t piece_sent;
    uint64_t sent_bytes;
    const char *_Atomic error;
    bool is_complete;
};

struct pass {
    struct backup_stream *stream;
    enum pass_kind kind;
    bool has_row; /* `key` and `value` are the next committed row */
    struct slice key, value;
    struct buffer chunk;
    uint64_t chunks, rows, digest, bytes;
};

/* Writes the current piece and the spool into the pipe. If there is a spool, only the final call waits for the reader. */
static void pump(struct backup_stream *stream, bool is_final)
{
    for (unsigned stalled_ms = 0; !stream->error;) {
        struct slice rest = slice_skip(buffer_slice(&stream->piece), stream->piece_sent);
        if (!rest.size) {
            stream->piece.size = stream->piece_sent = 0;
            if (!stream->spool || spool_is_empty(stream->spool)) return;
            if (!spool_take(stream->spool, &stream->piece))
                backup_stream_stop(stream, "cannot read a temporary file");
            continue;
        }
        ssize_t written = write(stream->pipe[1], rest.data, rest.size);
        if (written > 0) {
            stream->piece_sent += (size_t)written;
            stream->sent_bytes += (size_t)written;
            stalled_ms = 0;
            continue;
        }
        if (stream->spool && !is_final) return;
        poll(&(struct pollfd){.fd = stream->pipe[1], .events = POLLOUT}, 1, POLL_MS);
        stalled_ms += POLL_MS;
        if (stalled_ms >= STALL_MS) backup_stream_stop(stream, "the client has not read for a minute");
    }
}

static void output(struct pass *pass, struct slice bytes)
{
    struct backup_stream *stream = pass->stream;
    pass->bytes += bytes.size;
    if (pass->kind == MEASURE || stream->error) return;
    stream->unread_bytes = stream->size - pass->bytes;
    if (!stream->spool)
        buffer_add_slice(&stream->piece, bytes);
    else if (!spool_add(stream->spool, bytes))
        backup_stream_stop(stream, "cannot write a temporary file");
    pump(stream, false);
}

static void output_chunk(struct pass *pass)
{
    struct buffer size = {0};
    chunk_seal(&pass->chunk, pass->chunks++);
    buffer_add_u32le(&size, (uint32_t)pass->chunk.size);
    output(pass, buffer_slice(&size));
    output(pass, buffer_slice(&pass->chunk));
    buffer_free(&size);
    chunk_begin(&pass->chunk, CHUNK_ROWS);
}

static void add_row(struct pass *pass, struct slice key, struct slice value)
{
    if (pass->chunk.size + key.size + value.size > CHUNK_BYTES) output_chunk(pass);
    chunk_add_row(&pass->chunk, key, value);
    pass->rows++;
    pass->digest += row_hash(key, value);
}

static void advance(struct pass *pass)
{
    pass->has_row =
        !pass->stream->error && state_view_next(pass->stream->views[pass->kind], &pass->key, &pass->value);
}

/* Adds the committed rows before an uncommitted change, and then the change. */
static void add_through(void *context, const struct buffered *change)
{
    struct pass *pass = context;
    for (; pass->has_row && slice_compare(pass->key, change->item.key) < 0; advance(pass))
        add_row(pass, pass->key, pass->value);
    if (pass->has_row && slice_compare(pass->key, change->item.key) == 0) advance(pass);
    if (!change->deleted && !pass->stream->error) add_row(pass, change->item.key, buffered_value(change));
}

/* Returns the number of bytes. */
static uint64_t run_pass(struct backup_stream *stream, enum pass_kind kind)
{
    struct pass pass = {.stream = stream, .kind = kind};
    backup_head_encode(&stream->head, &pass.chunk);
    output(&pass, buffer_slice(&pass.chunk));
    chunk_begin(&pass.chunk, CHUNK_HEAD);
    chunk_add_head(&pass.chunk, &stream->place);
    output_chunk(&pass);
    advance(&pass);
    memtable_each(&stream->changes, add_through, &pass);
    for (; pass.has_row; advance(&pass)) add_row(&pass, pass.key, pass.value);
    state_view_close(stream->views[kind]);
    if (pass.digest != stream->place.digest)
        backup_stream_stop(stream, "the copy does not match the digest of the state");
    output_chunk(&pass);
    chunk_begin(&pass.chunk, CHUNK_END);
    chunk_add_end(&pass.chunk, pass.rows, pass.digest);
    output_chunk(&pass);
    buffer_free(&pass.chunk);
    return pass.bytes;
}

static void run(void *context)
{
    struct backup_stream *stream = context;
    uint64_t size = run_pass(stream, MEASURE);
    if (!stream->error) stream->size = size;
    run_pass(stream, SEND);
    pump(stream, true);
    stream->is_complete = stream->sent_bytes == size && stream->size;
}

struct backup_stream *backup_stream_begin(const struct datadir *directory, struct state *state,
                                          const struct snapshot_place *place, const char **error)
{
    int ends[2];
    if (state_buffer_bytes(state) > memory_limit() / 4) {
        *error = "not enough memory to copy the changes that do not fit on the disk";
        return NULL;
    }
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK)) {
        *error = "too many files are open";
        return NULL;
    }
    fcntl(ends[1], F_SETPIPE_SZ, PIPE_BYTES); /* A smaller pipe is only slower. */
    struct backup_stream *stream = memory_new(sizeof *stream);
    memcpy(stream->pipe, ends, sizeof ends);
    stream->head = (struct backup_head){directory->cluster, level_of(state_rows(state)), COORDD_VERSION};
    stream->place = *place;
    rows_copy_changes(state_rows(state), &stream->changes);
    for (size_t i = 0; i < PASSES; i++) stream->views[i] = state_view_open(state);
    stream->worker = worker_begin(run, stream);
    if (stream->worker) return stream;
    for (size_t i = 0; i < PASSES; i++) state_view_close(stream->views[i]);
    backup_stream_end(stream);
    *error = "cannot create a thread";
    return NULL;
}

struct backup_progress backup_stream_progress(const struct backup_stream *stream)
{
    bool has_ended = worker_done(stream->worker);
    return (struct backup_progress){.index = stream->place.index,
                                    .size = stream->size,
                                    .unread_bytes = stream->unread_bytes,
                                    .pipe = stream->pipe[0],
                                    .has_ended = has_ended,
                                    .error = has_ended && !stream->is_complete ? stream->error : NULL};
}

void backup_stream_spool(struct backup_stream *stream, struct spool *spool)
{
    stream->spool = spool;
}

void backup_stream_stop(struct backup_stream *stream, const char *why)
{
    const char *none = NULL;
    atomic_compare_exchange_strong(&stream->error, &none, why);
}

void backup_stream_end(struct backup_stream *stream)
{
    backup_stream_stop(stream, "cancelled");
    if (stream->worker) worker_end(stream->worker);
    close(stream->pipe[0]);
    close(stream->pipe[1]);
    spool_close(stream->spool);
    buffer_free(&stream->piece);
    memtable_free(&stream->changes);
    free(stream);
}
