#include "api/metrics/disk.h"

#include "api/metrics/figures.h"

/* The upper bounds of the buckets, in microseconds. The last bucket has no upper bound. */
static const uint64_t bounds_us[DISK_BUCKETS - 1] = {250,   500,    1000,   2500,    5000,   10000,
                                                     25000, 100000, 250000, 1000000, 5000000};

void disk_time_add(struct disk_times *times, uint64_t took_us)
{
    size_t bucket = 0;
    while (bucket < DISK_BUCKETS - 1 && took_us > bounds_us[bucket]) bucket++;
    times->by_duration[bucket]++;
    times->sum_us += took_us;
}

static void histogram(struct buffer *out, const char *name, const char *help, const struct disk_times *times)
{
    uint64_t cumulative = 0;
    figure_head(out, name, "histogram", help);
    for (size_t i = 0; i < DISK_BUCKETS - 1; i++) {
        cumulative += times->by_duration[i];
        buffer_printf(out, "coordd_%s_bucket{le=\"%g\"} %llu\n", name, (double)bounds_us[i] / 1e6,
                      (unsigned long long)cumulative);
    }
    cumulative += times->by_duration[DISK_BUCKETS - 1];
    buffer_printf(out, "coordd_%s_bucket{le=\"+Inf\"} %llu\ncoordd_%s_sum %.6f\ncoordd_%s_count %llu\n", name,
                  (unsigned long long)cumulative, name, (double)times->sum_us / 1e6, name,
                  (unsigned long long)cumulative);
}

static void gauge(struct buffer *out, const char *name, const char *help, uint64_t value)
{
    figure_head(out, name, "gauge", help);
    buffer_printf(out, "coordd_%s %llu\n", name, (unsigned long long)value);
}

void disk_text(const struct node_disk *disk, struct buffer *out)
{
    gauge(out, "disk_slow",
          "1 if at least half of the recent log flushes took 100 ms or more, for 3 seconds; otherwise 0.",
          disk->slow);
    gauge(out, "disk_free_bytes", "Free bytes on the disk of the data directory.", disk->free_bytes);
    gauge(out, "state_bytes", "Size of the state file in bytes.", disk->state_bytes);
    gauge(out, "state_free_bytes", "Unused bytes in the state file that are available for new data.",
          disk->state_free_bytes);
    gauge(out, "state_map_bytes",
          "Size of the memory map that limits the state file. It doubles when the file fills half of it.",
          disk->state_map_bytes);
    gauge(out, "history_bytes", "Size of the events and old versions of keys, before compression.",
          disk->history_bytes);
    gauge(out, "history_seconds", "How far back the history reaches.", disk->history_ms / 1000);
    gauge(out, "history_short",
          "1 if the history is shorter than its setting `keep`, because of `max_bytes` or a disk that runs "
          "low; otherwise 0.",
          disk->history_short);
    histogram(out, "log_flush_duration_seconds",
              "Time to write a batch of entries to the Raft log and flush it.", &disk->flushes);
    histogram(out, "state_commit_duration_seconds", "Time to commit the state to its file.", &disk->commits);
}
