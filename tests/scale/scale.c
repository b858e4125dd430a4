/* scale COUNT [KIND] compares clusters with COUNT objects and with a tenth of them. README.md has the rule. */
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/thresholds.h"
#include "coordd/process/log.h"
#include "tests/scale/cluster.h"
#include "tests/scale/kinds.h"
#include "tests/unit/node/fake/node.h"
#include "tests/unit/storage/storage_test.h"

#include <limits.h>
#include <sys/mman.h>
#include <sys/wait.h>

enum {
    MEMORY_BYTES = 384 << 20, /* The least that the manual recommends. */
    BYTES_PER_OBJECT = 8,     /* The noise that the comparisons allow. */
    OBJECTS_PER_STEP = 2
};

enum phase { WRITES, START, SNAPSHOT, TRANSFER, SLOW_TURN, PHASES };
static const char *const phase_names[PHASES] = {"the writes", "a start", "a snapshot", "a change of leader",
                                                "a slow turn"};

struct cost {
    int64_t bytes; /* The uncounted heap after the phase. */
    int64_t steps; /* The longest turn. */
};

static void settle_and_record(struct cost *cost)
{
    cluster_settle();
    *cost = (struct cost){cluster_uncounted_bytes(), (int64_t)cluster_take_longest_turn()};
}

/* The heap has an index of the log, which is limited by the log's size. Both clusters thus get equally long logs. */
static void run_phases(const struct kind *kind, size_t count, size_t entries, const char *directory,
                       struct cost *costs)
{
    fake_reset();
    memory_set_limit(MEMORY_BYTES);
    thresholds.loaded_leases = 256; /* A large slice would hide cheaper work for every lease. */
    cluster_start(directory);
    kind_create(kind, count);
    kind_pad_log(entries);
    settle_and_record(&costs[WRITES]);
    cluster_stop_and_drop_log();
    cluster_start(directory);
    settle_and_record(&costs[START]);
    cluster_join();
    settle_and_record(&costs[SNAPSHOT]);
    cluster_transfer();
    settle_and_record(&costs[TRANSFER]);
    cluster_stall();
    settle_and_record(&costs[SLOW_TURN]);
    if (cluster_count_rows() < count) fatal("the cluster has not kept %zu objects", count);
}

/* Each cluster has its own process, and so begins with the same heap. */
static bool measure(const struct kind *kind, size_t count, size_t entries, struct cost *costs)
{
    char directory[PATH_MAX];
    snprintf(directory, sizeof directory, "%s/coordd-test-XXXXXX",
             getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    CHECK(mkdtemp(directory));
    fflush(stdout);
    pid_t child = fork();
    if (!child) {
        run_phases(kind, count, entries, directory, costs);
        _exit(0);
    }
    int status;
    CHECK(waitpid(child, &status, 0) == child);
    remove_tree(directory);
    if (status) printf("    the cluster with %zu objects has failed with status %d\n", count, status);
    return status == 0;
}

static bool check(enum phase phase, const char *what, int64_t few, int64_t many, int64_t allowance)
{
    bool holds = many <= few + allowance;
    if (!holds || getenv("SHOW"))
        printf("    %s: %s %lld -> %lld%s\n", phase_names[phase], what, (long long)few, (long long)many,
               holds ? "" : ", which is too much");
    return holds;
}

static bool scales(const struct kind *kind, size_t count)
{
    static struct cost *few;
    if (!few)
        few = mmap(NULL, sizeof *few * 2 * PHASES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(few != MAP_FAILED);
    struct cost *many = few + PHASES;
    if (kind->limit) count = lesser(count, kind->limit);
    if (!measure(kind, count / 10, count, few) || !measure(kind, count, count, many)) return false;
    bool holds = true;
    for (enum phase phase = WRITES; phase < PHASES; phase++) {
        holds &= check(phase, "uncounted bytes", few[phase].bytes, many[phase].bytes,
                       (int64_t)count * BYTES_PER_OBJECT);
        holds &= check(phase, "steps of the longest turn", few[phase].steps, many[phase].steps,
                       (int64_t)count / OBJECTS_PER_STEP);
    }
    return holds;
}

int main(int argc, char **argv)
{
    size_t count = argc > 1 ? strtoull(argv[1], NULL, 10) : 0, tested = 0, failed = 0;
    struct arena arena = {0};
    if (!count) fatal("usage: scale COUNT [KIND]");
    log_configure(getenv("LOG") ? getenv("LOG") : "error", "text");
    for (const struct kind *kind = kinds_list(&arena); kind->name; kind++) {
        if (argc > 2 && strcmp(argv[2], kind->name) != 0) continue;
        printf("%s\n", kind->name);
        tested++;
        failed += !scales(kind, count);
    }
    arena_free(&arena);
    printf("%zu passed, %zu failed\n", tested - failed, failed);
    return failed || !tested;
}
