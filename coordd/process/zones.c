#include "coordd/process/zones.h"

#include "base/memory.h"
#include "coord/codec/time_text.h"
#include "coord/calendar/tzif.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NAMES_MAX = 4096, FILE_MAX = 64 * 1024, DEPTH_MAX = 3, PATH_SIZE = 512 };

/* The change times of the tzdata directory and of its version file. Both are needed, because package
 * managers replace files, while other tools overwrite them in place. */
struct stamp {
    struct timespec directory, version;
};

struct zones {
    struct arena arena;
    struct slice version;
    struct slice *texts; /* the zones in the format of zone.h, sorted by name ignoring case */
    size_t count;
    struct stamp stamp;
    int64_t from_s; /* the load time; earlier transitions are omitted */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct zones *current; /* protected by `lock` */

static const char *tzdata_directory(void)
{
    const char *given = getenv("TZDIR");
    return given && *given ? given : "/usr/share/zoneinfo";
}

/* --- reading --- */

/* Returns the content of a file, or an empty slice if it is unreadable or has FILE_MAX bytes or more. */
static struct slice read_file(const char *path, uint8_t *bytes)
{
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    size_t size = 0;
    ssize_t got = file < 0 ? -1 : 0;
    while (file >= 0 && size < FILE_MAX && (got = read(file, bytes + size, FILE_MAX - size)) > 0)
        size += (size_t)got;
    if (file >= 0) close(file);
    return slice_of(bytes, got == 0 ? size : 0);
}

static void add_file(struct zones *zones, const char *name, uint8_t *bytes)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/%s", tzdata_directory(), name);
    struct slice file = read_file(path, bytes), stored;
    if (zones->count < NAMES_MAX && tzif_read(file, slice_text(name), zones->from_s, &zones->arena, &stored))
        zones->texts[zones->count++] = stored;
}

/* Skips hidden files, duplicate copies of the database (one has leap seconds), and names whose meaning
 * differs between machines. */
static bool is_excluded(const char *name)
{
    static const char *const names[] = {"posix", "right", "posixrules", "localtime", "Factory"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0) return true;
    return *name == '.';
}

static void add_directory(struct zones *zones, const char *subdirectory, int depth, uint8_t *bytes)
{
    char path[PATH_SIZE], name[ZONE_TEXT_MAX + 1];
    snprintf(path, sizeof path, "%s/%s", tzdata_directory(), subdirectory);
    DIR *directory = opendir(path);
    for (struct dirent *entry; directory && (entry = readdir(directory));) {
        struct stat status;
        if (is_excluded(entry->d_name) || strpbrk(entry->d_name, " ")) continue;
        int size =
            snprintf(name, sizeof name, "%s%s%s", subdirectory, *subdirectory ? "/" : "", entry->d_name);
        if ((size_t)size >= sizeof name || fstatat(dirfd(directory), entry->d_name, &status, 0)) continue;
        if (S_ISDIR(status.st_mode) && depth < DEPTH_MAX) add_directory(zones, name, depth + 1, bytes);
        if (S_ISREG(status.st_mode)) add_file(zones, name, bytes);
    }
    if (directory) closedir(directory);
}

/* Reads the version from the first line of tzdata.zi, such as "# version 2026f". A custom build can have
 * "unknown" there. That is returned as empty, because it would compare as newer than any real version. */
static struct slice read_version(struct arena *arena)
{
    char path[PATH_SIZE], text[32] = "", line[64] = "";
    snprintf(path, sizeof path, "%s/tzdata.zi", tzdata_directory());
    FILE *file = fopen(path, "re");
    if (file && fgets(line, sizeof line, file) && sscanf(line, "# version %31s", text) != 1) *text = 0;
    if (*text < '0' || *text > '9') *text = 0;
    if (file) fclose(file);
    return arena_copy(arena, slice_text(text));
}

static struct stamp read_stamp(void)
{
    char path[PATH_SIZE];
    struct stat directory = {0}, version = {0};
    snprintf(path, sizeof path, "%s/tzdata.zi", tzdata_directory());
    if (stat(tzdata_directory(), &directory)) directory = (struct stat){0};
    if (stat(path, &version)) version = (struct stat){0};
    return (struct stamp){directory.st_mtim, version.st_ctim};
}

static int compare_names(const void *a, const void *b)
{
    struct slice one = zone_shown(*(const struct slice *)a), other = zone_shown(*(const struct slice *)b);
    for (size_t i = 0; i < one.size && i < other.size; i++) {
        int order = text_lower(one.data[i]) - text_lower(other.data[i]);
        if (order) return order;
    }
    return (one.size > other.size) - (one.size < other.size);
}

static void free_zones(struct zones *zones)
{
    if (!zones) return;
    arena_free(&zones->arena);
    free(zones);
}

/* Loads all zones. Returns NULL if tzdata is missing or has fewer zones than a day has hours. */
static struct zones *load(void)
{
    enum { MIN_ZONES = 24 };
    struct zones *zones = memory_new(sizeof *zones);
    uint8_t *bytes = memory_new(FILE_MAX);
    *zones = (struct zones){.stamp = read_stamp(), .from_s = (int64_t)(wallclock_ms() / 1000)};
    zones->texts = arena_alloc(&zones->arena, NAMES_MAX * sizeof *zones->texts);
    zones->version = read_version(&zones->arena);
    add_directory(zones, "", 1, bytes);
    free(bytes);
    qsort(zones->texts, zones->count, sizeof *zones->texts, compare_names);
    if (zones->count >= MIN_ZONES) return zones;
    free_zones(zones);
    return NULL;
}

/* --- lookup --- */

/* The built-in table takes precedence if the machine has no tzdata, or if its tzdata is an older version. */
static bool prefers_built_in(const struct zones *zones)
{
    return !zones ||
           (zones->version.size && slice_compare(zones->version, slice_text(zone_table_version)) < 0);
}

static struct slice version(struct arena *arena)
{
    pthread_mutex_lock(&lock);
    struct slice found =
        prefers_built_in(current) ? slice_text(zone_table_version) : arena_copy(arena, current->version);
    pthread_mutex_unlock(&lock);
    return found;
}

static enum zone_known find(struct slice name, struct arena *arena, struct slice *stored)
{
    const struct slice *found = NULL;
    pthread_mutex_lock(&lock);
    bool known = prefers_built_in(current) && zone_built_in.find(name, arena, stored) == ZONE_KNOWN;
    if (!known && current) found = bsearch(&name, current->texts, current->count, sizeof name, compare_names);
    if (found) *stored = arena_copy(arena, *found);
    pthread_mutex_unlock(&lock);
    return known || found ? ZONE_KNOWN : ZONE_UNKNOWN;
}

/* --- lifecycle --- */

void zones_open(void)
{
    static const struct zone_source machine = {find, version};
    current = load();
    zone_source = &machine;
    if (current) return;
    LOG(WARN, "tzdata is not installed: using the built-in time zone table",
        {"looked_in", tzdata_directory()}, {"version", zone_table_version});
}

/* A loaded zone has only the transitions after its load time. It must be reloaded if the clock has moved
 * back before that time, and once a month, so that it has the upcoming transitions. */
static bool is_out_of_date(const struct zones *zones)
{
    enum { MONTH_S = 30 * 24 * 3600 };
    int64_t now_s = (int64_t)(wallclock_ms() / 1000);
    return now_s < zones->from_s || now_s > zones->from_s + MONTH_S;
}

void zones_tick(void)
{
    enum { POLL_MS = 5000 };
    static uint64_t polled_ms;
    static struct stamp seen;
    uint64_t now_ms = boottime_ms();
    if (now_ms < polled_ms + POLL_MS) return;
    polled_ms = now_ms;
    struct stamp stamp = read_stamp();
    /* An unchanged stamp means that the package is not being unpacked right now. */
    bool settled = memcmp(&stamp, &seen, sizeof stamp) == 0;
    seen = stamp;
    bool updated = !current || memcmp(&stamp, &current->stamp, sizeof stamp) != 0;
    if (!settled || (!updated && !is_out_of_date(current))) return;
    struct zones *newer = load(), *older = current;
    if (!newer) return;
    pthread_mutex_lock(&lock);
    current = newer;
    pthread_mutex_unlock(&lock);
    free_zones(older);
    if (!updated) return;
    LOG(INFO, "tzdata was updated: schedules will use it within a minute",
        {"version", (const char *)arena_printf(&newer->arena, "%.*s%c", SLICE_ARGS(newer->version), 0).data});
}

void zones_close(void)
{
    free_zones(current);
    current = NULL;
    zone_source = &zone_built_in;
}
