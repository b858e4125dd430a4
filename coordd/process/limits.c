#include "coordd/process/limits.h"

#include "api/call/boottime.h"
#include "api/call/capacity.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coordd/process/log.h"
#include "storage/state/state_map.h"

#include <malloc.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <unistd.h>

/* --- memory --- */

static void lower_limit(uint64_t *limit, uint64_t to)
{
    if (to < *limit) *limit = to;
}

/* Lowers *limit to the number in a cgroup file. A missing file or the word "max" means no limit. */
static void read_limit(const char *path, uint64_t *limit)
{
    char text[32] = "";
    FILE *file = fopen(path, "re");
    if (!file) return;
    if (fgets(text, sizeof text, file) && *text >= '0' && *text <= '9')
        lower_limit(limit, strtoull(text, NULL, 10));
    fclose(file);
}

/* A cgroup's limit also applies to its descendants, so this reads `group` and all of its ancestors. */
static void read_cgroup_limits(const char *root, const char *leaf, const char *name, uint64_t *limit)
{
    char path[1200], group[1024];
    snprintf(group, sizeof group, "%s", leaf);
    for (;;) {
        snprintf(path, sizeof path, "%s%s/%s", root, group, name);
        read_limit(path, limit);
        char *slash = strrchr(group, '/');
        if (!slash) return;
        *slash = 0;
    }
}

/* Handles one line of /proc/self/cgroup, "NUMBER:CONTROLLERS:/GROUP". CONTROLLERS is empty in cgroup v2. */
static void read_cgroup_line(char *line, uint64_t *limit)
{
    line[strcspn(line, "\n")] = 0;
    char *controllers = strchr(line, ':'), *group = controllers ? strchr(controllers + 1, ':') : NULL;
    if (!group) return;
    *group++ = 0;
    if (!controllers[1]) {
        read_cgroup_limits("/sys/fs/cgroup", group, "memory.max", limit);
        /* Above this limit, the kernel throttles the process until it misses its heartbeats. */
        read_cgroup_limits("/sys/fs/cgroup", group, "memory.high", limit);
    } else if (strcmp(controllers + 1, "memory") == 0) {
        read_cgroup_limits("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes", limit);
    }
}

/* Returns the smallest of physical memory, RLIMIT_DATA and the cgroup limits of the container or service. */
static uint64_t find_memory_limit(void)
{
    uint64_t limit = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    struct rlimit data;
    if (getrlimit(RLIMIT_DATA, &data) == 0) lower_limit(&limit, data.rlim_cur);
    char line[1024];
    FILE *file = fopen("/proc/self/cgroup", "re");
    while (file && fgets(line, sizeof line, file)) read_cgroup_line(line, &limit);
    if (file) fclose(file);
    return limit;
}

/* Returns what RLIMIT_AS leaves after the memory map of the state. A map that grows leaves at least as much. */
static uint64_t find_address_space(void)
{
    struct rlimit space;
    uint64_t map_bytes = state_map_initial(0, 0);
    if (getrlimit(RLIMIT_AS, &space) || space.rlim_cur == RLIM_INFINITY) return UINT64_MAX;
    return space.rlim_cur > map_bytes ? space.rlim_cur - map_bytes : space.rlim_cur;
}

/* RLIMIT_DATA and RLIMIT_AS count a whole stack, which has 8 MiB by default. */
static void limit_thread_stacks(void)
{
    enum { STACK_BYTES = 2 * 1024 * 1024 };
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes)) return;
    if (pthread_attr_setstacksize(&attributes, STACK_BYTES) == 0) pthread_setattr_default_np(&attributes);
    pthread_attr_destroy(&attributes);
}

/* The allocator normally keeps freed blocks in a heap of their thread, so the peaks of the threads add up. A small
 * node therefore has one heap. It reuses the blocks that hold single values, and maps larger ones separately, which costs
 * page faults but returns them immediately. Each further heap also reserves 64 MiB of address space. */
static void tune_allocator(uint64_t limit, uint64_t address_space)
{
    enum {
        SMALL_NODE_BYTES = 768 * 1024 * 1024,
        MAPPED_BYTES = 4 * 1024 * 1024,
        KEPT_BYTES = 24 * 1024 * 1024
    };
    if (limit < SMALL_NODE_BYTES || address_space / 4 < SMALL_NODE_BYTES) mallopt(M_ARENA_MAX, 1);
    if (limit >= SMALL_NODE_BYTES) return;
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES);
    mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
}

void limits_size_memory(void)
{
    uint64_t limit = find_memory_limit(), address_space = find_address_space();
    lower_limit(&limit, address_space);
    memory_set_limit(limit);
    limit_thread_stacks();
    tune_allocator(limit, address_space);
}

uint64_t limits_of_command_memory(void)
{
    struct sysinfo machine;
    uint64_t swap = sysinfo(&machine) == 0 ? (uint64_t)machine.totalswap * machine.mem_unit : 0;
    return find_memory_limit() + swap;
}

/* --- clients --- */

struct quota_limits limits_of_clients(const struct config *config)
{
    return (struct quota_limits){.connections = config->client_connections_max,
                                 .waiting = config->client_waiting_max,
                                 .requests = config->client_requests_per_second,
                                 .bytes = config->client_bytes_per_second};
}

void limits_check(const struct api *api, uint64_t connections_max)
{
    struct rlimit files = {0};
    if (api_connections_max(api) >= (connections_max ? connections_max : API_CONNECTIONS_DEFAULT_MIN)) return;
    getrlimit(RLIMIT_NOFILE, &files);
    LOG(WARN,
        "the open file limit allows fewer connections than --connections-max: raise it (ulimit -n, "
        "LimitNOFILE)",
        {"connections", log_number(api_connections_max(api))}, {"open_files", log_number(files.rlim_cur)});
}

const char *limits_recently_reached(void)
{
    enum { RECENT_MS = 60 * 1000 };
    static uint64_t seen[METRICS_REFUSALS], until_ms;
    static const char *limit;
    for (enum metrics_refusal i = REFUSED_NOT + 1; i < METRICS_REFUSALS; i++) {
        uint64_t refused = metrics_refused(i);
        /* REFUSED_REFUSALS only delays requests that have already failed. */
        if (refused == seen[i] || i == REFUSED_REFUSALS) continue;
        seen[i] = refused;
        limit = metrics_limit(i);
        until_ms = boottime_ms() + RECENT_MS;
    }
    return boottime_ms() < until_ms ? limit : NULL;
}

void limits_tick(struct api *api)
{
    enum { LOG_INTERVAL_MS = 60 * 1000 };
    static uint64_t logged[METRICS_REFUSALS], logged_ms;
    uint64_t refused[METRICS_REFUSALS] = {0}, all = 0, now_ms = boottime_ms();
    struct log_pair pairs[METRICS_REFUSALS + 1]; /* log_pairs skips the first pair */
    char text[CAPACITY_ADDRESS_TEXT];
    api_tick(api);
    for (enum metrics_refusal i = REFUSED_NOT + 1; i < METRICS_REFUSALS; i++) {
        refused[i] = metrics_refused(i);
        all += refused[i] - logged[i];
        pairs[i] = (struct log_pair){metrics_limit(i), log_number(refused[i] - logged[i])};
    }
    if (!all || (logged_ms && now_ms < logged_ms + LOG_INTERVAL_MS)) return;
    pairs[METRICS_REFUSALS] = (struct log_pair){"client", api_most_rejected_address(api, text)};
    log_pairs(LOG_WARN, "requests were rejected because a limit was reached", pairs, METRICS_REFUSALS + 1);
    memcpy(logged, refused, sizeof logged);
    logged_ms = now_ms;
}
