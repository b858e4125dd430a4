/* The Snapshot method sends a backup of coordd (storage/snapshot/backup.h). etcdctl accepts only a file that consists of
 * blocks of 512 bytes followed by their SHA-256, so the backup is padded with zeros and gets that trailer. */
#include "api/etcd/rpc.h"

#include "api/call/backup_piece.h"
#include "base/check.h"
#include "coord/primitive/backup.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

enum {
    BLOCK_BYTES = 512,
    PIECE_BYTES = 256 * BLOCK_BYTES,
    PAUSE_MS = 1,              /* between pieces, which leaves the thread and the disk to other requests */
    READER_MS = 5 * 60 * 1000, /* A client that stops reading must not keep the file on the disk. */
};

struct download {
    EVP_MD_CTX *hash; /* NULL until `file` is open */
    int file;
    uint64_t at, size;
    uint8_t *piece;
    size_t filled;
};

static uint64_t padded(uint64_t size)
{
    return (size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

static void send_hash(struct rpc *rpc, struct download *download)
{
    unsigned size;
    rpc_report_backup_sent(rpc, download->size);
    CHECK(EVP_DigestFinal_ex(download->hash, download->piece, &size));
    rpc_send(rpc, &(struct etcd_snapshot_response){.blob = slice_of(download->piece, size)});
    rpc_finish(rpc, RPC_SUCCESS);
}

static void schedule_piece(struct rpc *rpc)
{
    rpc_set_timer(rpc, rpc_is_congested(rpc) ? READER_MS : PAUSE_MS);
}

static void send_piece(struct rpc *rpc)
{
    struct download *download = rpc_state(rpc);
    size_t size = download->size - download->at < PIECE_BYTES ? download->size - download->at : PIECE_BYTES;
    if (rpc_is_congested(rpc)) {
        rpc_fail(rpc, RPC_ABORTED, "coordd: the client has not read its snapshot for 5 minutes");
        return;
    }
    enum backup_piece result =
        backup_piece_read(download->file, download->at, download->piece, size, &download->filled);
    if (result == BACKUP_PIECE_PENDING) {
        schedule_piece(rpc);
        return;
    }
    if (result == BACKUP_PIECE_FAILED) {
        rpc_fail(rpc, RPC_ABORTED,
                 "coordd: the snapshot can no longer be read; check the node's free disk space");
        return;
    }
    struct slice blob = slice_of(download->piece, padded(size));
    memset(download->piece + size, 0, blob.size - size);
    download->at += size;
    CHECK(EVP_DigestUpdate(download->hash, blob.data, blob.size));
    rpc_send(rpc, &(struct etcd_snapshot_response){padded(download->size - download->at), blob});
    if (download->at == download->size)
        send_hash(rpc, download);
    else
        schedule_piece(rpc);
}

static void written(struct rpc *rpc, const struct call *call, void *context)
{
    struct download *download = context;
    if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
        return;
    }
    download->file = fcntl(call->response.file, F_DUPFD_CLOEXEC, 0);
    if (download->file < 0) {
        rpc_finish(rpc, rpc_overloaded(RESOURCE_SYSTEM, NULL));
        return;
    }
    download->hash = EVP_MD_CTX_new();
    CHECK(download->hash && EVP_DigestInit_ex(download->hash, EVP_sha256(), NULL));
    download->size = call->response.file_size;
    download->piece = arena_alloc(rpc_arena(rpc), PIECE_BYTES);
    rpc_count_memory(rpc, 0, PIECE_BYTES);
    send_piece(rpc);
}

static void snapshot(struct rpc *rpc, const void *message)
{
    (void)message;
    rpc_submit(rpc, rpc_call_new(rpc, operation_backup), written, rpc_state(rpc));
}

static void close_download(struct rpc *rpc)
{
    struct download *download = rpc_state(rpc);
    if (download->hash) close(download->file);
    EVP_MD_CTX_free(download->hash);
}

const struct rpc_method etcd_snapshot_methods[] = {
    {.path = "/etcdserverpb.Maintenance/Snapshot",
     .request = &etcd_empty_type,
     .response = &etcd_snapshot_response_type,
     .flags = RPC_SERVER_STREAM,
     .state_size = sizeof(struct download),
     .receive = snapshot,
     .drained = schedule_piece,
     .timer = send_piece,
     .close = close_download},
    {0},
};
