/* See bulk_reads.h. */
#include "api/server/bulk_reads.h"

bool bulk_reads_admit(struct bulk_reads *reads, uint64_t *next_round, uint64_t now_ms)
{
    /* A new connection joins the next round, because a stream of them would keep this one from ending. */
    if (!*next_round) *next_round = reads->round + 1;
    if (*next_round > reads->round) return false;
    if (!reads->until_ms) reads->until_ms = now_ms + BULK_READS_MS;
    if (now_ms >= reads->until_ms) {
        reads->unfinished = true;
        return false;
    }
    *next_round = reads->round + 1;
    return true;
}

void bulk_reads_end_pass(struct bulk_reads *reads, size_t passes_to_read_all)
{
    size_t open = reads->unfinished ? passes_to_read_all : reads->open_passes - (reads->open_passes > 0);
    *reads = (struct bulk_reads){.round = reads->round + !open, .open_passes = open};
}
