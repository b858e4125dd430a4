/* See snapshot_transfer.h. */
#include "coordd/node/disk/snapshot_transfer.h"

void transfer_tick(struct transfer *transfer, uint64_t now_ms)
{
    if (transfer->sent > transfer->next && now_ms >= transfer->progress_ms + TRANSFER_RETRY_MS)
        transfer->sent = transfer->next;
    if (transfer->sent == transfer->next) transfer->progress_ms = now_ms;
}

bool transfer_may_send(const struct transfer *transfer, uint64_t count)
{
    return transfer->sent < count && transfer->sent < transfer->next + TRANSFER_WINDOW;
}

void transfer_acknowledged(struct transfer *transfer, uint64_t next, uint64_t now_ms)
{
    uint64_t since_ms = transfer->acked_ms;
    if (next > transfer->next) {
        transfer->next = next;
        if (transfer->sent < next) transfer->sent = next;
        transfer->progress_ms = transfer->acked_ms = now_ms;
    } else if (next < transfer->next && (next == 0 || now_ms >= since_ms + TRANSFER_RETRY_MS)) {
        /* The member has started over, for example after a restart. */
        transfer->next = transfer->sent = next;
        transfer->progress_ms = transfer->acked_ms = now_ms;
    }
}

void transfer_restart(struct transfer *transfer, uint64_t now_ms)
{
    transfer->next = transfer->sent = 0;
    transfer->progress_ms = now_ms;
}
