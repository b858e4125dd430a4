#include "coordd/cli/supervision/tree.h"

#include "base/memory.h"

#include <ctype.h>
#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct process {
    pid_t id, parent;
    bool descendant;
};

struct processes {
    struct process *items;
    size_t count, capacity;
};

static struct processes excluded; /* only the entries marked as `descendant` are excluded */

/* Reads the parent PID, the fourth field of /proc/PID/stat. The second field is the process name in
 * parentheses and may contain any character, so parsing starts at the last ')'. */
static pid_t parent_of(const char *id)
{
    char path[64], text[512] = "";
    snprintf(path, sizeof path, "/proc/%.20s/stat", id);
    FILE *file = fopen(path, "re");
    if (!file) return 0;
    text[fread(text, 1, sizeof text - 1, file)] = 0;
    fclose(file);
    const char *name_end = strrchr(text, ')');
    return name_end && strlen(name_end) > 4 ? (pid_t)strtol(name_end + 4, NULL, 10) : 0;
}

bool tree_is_visible(void)
{
    char self[16] = "";
    return readlink("/proc/self", self, sizeof self - 1) > 0 && strtol(self, NULL, 10) == getpid();
}

static void read_processes(struct processes *found)
{
    DIR *directory = tree_is_visible() ? opendir("/proc") : NULL;
    struct dirent *entry;
    while (directory && (entry = readdir(directory))) {
        if (!isdigit((unsigned char)*entry->d_name)) continue;
        if (found->count == found->capacity) {
            found->capacity = found->capacity * 2 + 64;
            found->items = memory_resize(found->items, found->capacity * sizeof *found->items);
        }
        found->items[found->count++] = (struct process){.id = (pid_t)strtol(entry->d_name, NULL, 10),
                                                        .parent = parent_of(entry->d_name)};
    }
    if (directory) closedir(directory);
}

static bool is_in_tree(const struct processes *all, pid_t root, pid_t id)
{
    if (id == root) return true;
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i].id == id) return all->items[i].descendant;
    return false;
}

static bool is_excluded(pid_t id)
{
    for (size_t i = 0; i < excluded.count; i++)
        if (excluded.items[i].id == id) return excluded.items[i].descendant;
    return false;
}

static void mark_descendants(struct processes *all, pid_t root)
{
    read_processes(all);
    for (bool more = true; more;) {
        more = false;
        for (size_t i = 0; i < all->count; i++) {
            struct process *process = &all->items[i];
            if (process->descendant || !process->parent || !is_in_tree(all, root, process->parent)) continue;
            if (root != getpid() || !is_excluded(process->id)) process->descendant = more = true;
        }
    }
}

void tree_exclude_existing(void)
{
    struct processes all = {0};
    free(excluded.items);
    excluded = (struct processes){0};
    if (waitpid(-1, NULL, WNOHANG) < 0) return; /* the common case: there are no children */
    mark_descendants(&all, getpid());
    excluded = all;
}

bool tree_signal(pid_t root, int number)
{
    struct processes all = {0};
    bool any = false;
    mark_descendants(&all, root);
    for (size_t i = 0; i < all.count; i++)
        any |= all.items[i].descendant && kill(all.items[i].id, number) == 0;
    free(all.items);
    return any;
}
