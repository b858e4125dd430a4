/* coordd backup: fetches a backup from the first node that gives one, checks it while it is written, and
 * gives it its name only when all of it is good and on the disk. */
#include "coordd/client/cli_args.h"
#include "coordd/client/signals.h"
#include "coordd/commands.h"

#include "storage/backup.h"
#include "storage/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    FLUSH_BYTES = 256 * 1024, /* at once */
    SILENT_MS = 5000          /* then a node is asked whether it lives, and has as long to answer */
};

static const struct usage usage = {
    .name = "backup",
    .operands = "FILE",
    .least = 1,
    .most = 1,
    .text = "Writes a backup of a running cluster to FILE, which keeps what it has until the new one is "
            "whole and\n"
            "checked; - is standard output. Any node will do: the first that gives one is taken."};

struct backup {
    const char *path;         /* "-": standard output */
    char target[PATH_MAX];    /* what it names, behind links */
    char part[PATH_MAX + 16]; /* under which name it is written; "" when there is none */
    int file;
    const struct cluster *cluster;
    struct client *client;
    struct answer answer;
    struct backup_reader *reader;
    int signals[2];                      /* a file that can be read when one has come */
    uint64_t size, heard_size, heard_ms; /* what has come, and had when it was last seen to grow */
    size_t unflushed;
    char silent[1024]; /* a node that was given up for that */
    bool interrupted;
    bool gave;  /* some of it went to standard output */
    bool stuck; /* the file cannot be written: no other node can help */
    char error[2048];
};

/* --- writing --- */

static bool refuse_file(struct backup *backup, const char *what)
{
    backup->stuck = true;
    snprintf(backup->error, sizeof backup->error, "%s cannot be %s: %s", backup->path, what, strerror(errno));
    return false;
}

static bool is_stdout(const struct backup *backup)
{
    return strcmp(backup->path, "-") == 0;
}

/* Where the file system knows no locks each has a name of its own, and a killed one leaves it. */
static bool open_own_part(struct backup *backup)
{
    close(backup->file);
    unlink(backup->part);
    snprintf(backup->part, sizeof backup->part, "%s.part.XXXXXX", backup->target);
    backup->file = mkostemp(backup->part, O_CLOEXEC);
    return backup->file >= 0;
}

/* One name for all that are written to this file, so that what a killed one leaves is used by the next. The
 * lock says whose it is; who has put it in place meanwhile has taken the name off. */
static bool open_part(struct backup *backup)
{
    struct stat opened, named;
    bool mine = false;
    while (!mine) {
        backup->file = open(backup->part, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (backup->file < 0) return false;
        if (flock(backup->file, LOCK_EX | LOCK_NB)) return errno != EWOULDBLOCK && open_own_part(backup);
        mine = fstat(backup->file, &opened) == 0 && stat(backup->part, &named) == 0 &&
               opened.st_ino == named.st_ino && opened.st_dev == named.st_dev;
        if (!mine) close(backup->file);
    }
    return true;
}

static bool find_target(struct backup *backup)
{
    struct stat facts;
    if (realpath(backup->path, backup->target)) return true;
    if (errno == ENOENT && lstat(backup->path, &facts)) {
        errno = ENAMETOOLONG;
        return snprintf(backup->target, sizeof backup->target, "%s", backup->path) < PATH_MAX ||
               refuse_file(backup, "written");
    }
    if (errno != ENOENT) return refuse_file(backup, "written");
    snprintf(backup->error, sizeof backup->error, "%s is a link to nothing; name the file itself",
             backup->path);
    return false;
}

static bool open_file(struct backup *backup)
{
    struct stat facts;
    backup->file = STDOUT_FILENO;
    if (is_stdout(backup)) return true;
    if (stat(backup->path, &facts) == 0 && !S_ISREG(facts.st_mode)) {
        snprintf(backup->error, sizeof backup->error, "%s is no file; name one, or - for standard output",
                 backup->path);
        return false;
    }
    if (!find_target(backup)) return false;
    snprintf(backup->part, sizeof backup->part, "%s.part", backup->target);
    if (open_part(backup)) return true;
    backup->part[0] = 0;
    if (errno != EWOULDBLOCK) return refuse_file(backup, "written");
    snprintf(backup->error, sizeof backup->error, "%s is being written by another coordd backup",
             backup->path);
    return false;
}

static bool write_all(int file, const char *data, size_t size)
{
    while (size) {
        ssize_t put = write(file, data, size);
        if (put < 0 && errno == EINTR) continue;
        if (put <= 0) return false;
        data += put;
        size -= (size_t)put;
    }
    return true;
}

/* The disk may be that of a node, whose flushes wait for what is on its way there, and the memory its cache:
 * so a little goes there at a time, and does not stay. Only put_in_place makes it certain. */
static bool put(struct backup *backup, struct slice piece)
{
    if (!write_all(backup->file, (const char *)piece.data, piece.size)) return false;
    backup->unflushed += piece.size;
    if (is_stdout(backup) || backup->unflushed < FLUSH_BYTES) return true;
    backup->unflushed = 0;
    if (sync_file_range(backup->file, 0, 0, SYNC_FILE_RANGE_WRITE_AND_WAIT)) return false;
    posix_fadvise(backup->file, 0, 0, POSIX_FADV_DONTNEED);
    return true;
}

static bool put_in_place(struct backup *backup)
{
    char folder[sizeof backup->target];
    if (is_stdout(backup)) return true;
    if (fsync(backup->file) || rename(backup->part, backup->target)) return refuse_file(backup, "written");
    backup->part[0] = 0;
    snprintf(folder, sizeof folder, "%s", backup->target);
    errno = -disk_sync_directory(dirname(folder));
    return !errno || refuse_file(backup, "flushed");
}

/* --- fetching --- */

static bool take(void *context, struct slice piece)
{
    struct backup *backup = context;
    if (!backup_read(backup->reader, piece)) return false;
    backup->gave |= is_stdout(backup);
    backup->size += piece.size;
    return put(backup, piece) || refuse_file(backup, "written");
}

/* Before the first byte a node writes all of it to its disk: that may take long, but it answers others
 * meanwhile. */
static bool node_lives(const struct backup *backup)
{
    struct answer answer = {0};
    struct cluster node = *backup->cluster;
    node.endpoints = client_node(backup->client);
    struct client *client = client_open(&node, (char[512]){0}, 512);
    struct request request = {.target = "/livez", .try_ms = SILENT_MS, .until_ms = 1};
    client_ask(client, &request, &answer);
    bool lives = answer.status;
    answer_free(&answer);
    client_close(client);
    return lives;
}

/* Shows on a terminal how far it has come, and looks for signals and for nodes that are silent. */
static int attend(void *context)
{
    struct backup *backup = context;
    struct signalfd_siginfo info;
    if (read(backup->signals[0], &info, sizeof info) == sizeof info && info.ssi_signo != SIGCHLD)
        backup->interrupted = true;
    if (isatty(STDERR_FILENO)) fprintf(stderr, "\r%llu MiB ", (unsigned long long)backup->size >> 20);
    if (backup->interrupted) return -1;
    if (backup->size == backup->heard_size && boot_ms() < backup->heard_ms + SILENT_MS) return 500;
    if (backup->size == backup->heard_size && !node_lives(backup))
        snprintf(backup->silent, sizeof backup->silent, "%s", client_node(backup->client));
    backup->heard_size = backup->size;
    backup->heard_ms = boot_ms();
    return *backup->silent ? -1 : 500;
}

/* Why there is no backup, if nothing said so yet. */
static void say_failure(struct backup *backup)
{
    if (*backup->error) return;
    if (*backup_fault(backup->reader))
        snprintf(backup->error, sizeof backup->error, "what the node gives %s", backup_fault(backup->reader));
    else if (*backup->silent)
        snprintf(backup->error, sizeof backup->error, "%s does not answer", backup->silent);
    else if (backup->interrupted)
        snprintf(backup->error, sizeof backup->error, "interrupted; %s is as it was", backup->path);
    else
        snprintf(backup->error, sizeof backup->error, "%s%s", backup->answer.why,
                 answer_hint(&backup->answer));
}

static bool fetch(struct backup *backup)
{
    if (backup->reader) backup_reader_free(backup->reader);
    backup->reader = backup_reader_new(NULL, NULL);
    backup->error[0] = 0;
    backup->size = backup->heard_size = 0;
    backup->heard_ms = boot_ms();
    *backup->silent = 0;
    if (!is_stdout(backup) && (ftruncate(backup->file, 0) || lseek(backup->file, 0, SEEK_SET)))
        return refuse_file(backup, "written");
    struct request request = {
        .target = "/v1/snapshot", .accept = "application/octet-stream", .take = take, .context = backup};
    if (client_ask(backup->client, &request, &backup->answer) && backup->answer.whole &&
        backup_read_all(backup->reader))
        return true;
    say_failure(backup);
    return false;
}

/* A node whose backup breaks off, or is damaged, is not the only one. */
static bool fetch_from_any(struct backup *backup)
{
    for (size_t tries = client_nodes(backup->client); tries; tries--) {
        if (fetch(backup)) return true;
        bool next = backup->answer.status == 200 || *backup->silent;
        if (!next || backup->interrupted || backup->gave || backup->stuck) return false;
    }
    return false;
}

static void report(const struct backup *backup)
{
    const struct snapshot_place *place = backup_place(backup->reader);
    const struct backup_head *head = backup_head(backup->reader);
    fprintf(is_stdout(backup) ? stderr : stdout,
            "%s: all of cluster %016llx up to revision %llu, %llu rows\n", backup->path,
            (unsigned long long)head->cluster, (unsigned long long)place->index,
            (unsigned long long)backup_rows(backup->reader));
}

static bool run(struct backup *backup, struct cli_args *line)
{
    backup->cluster = &line->cluster;
    backup->client = client_open(&line->cluster, backup->error, sizeof backup->error);
    if (!backup->client) return false;
    signal(SIGPIPE, SIG_IGN);
    backup->signals[0] = signalfd(-1, signals_held(), SFD_CLOEXEC | SFD_NONBLOCK);
    client_attend(backup->client, backup->signals, attend, backup);
    return open_file(backup) && fetch_from_any(backup) && put_in_place(backup);
}

int backup_command(int argc, char **argv)
{
    struct cli_args line;
    struct backup backup = {.signals = {-1, -1}};
    int code;
    if (!cli_read(&line, &usage, argc, argv, &code)) return code;
    backup.path = line.operands[0];
    bool good = run(&backup, &line);
    if (isatty(STDERR_FILENO)) fputs("\r\033[K", stderr);
    if (good) report(&backup);
    if (*backup.part) unlink(backup.part);
    if (backup.reader) backup_reader_free(backup.reader);
    client_close(backup.client);
    answer_free(&backup.answer);
    if (!good) cli_say(&line, "%s", backup.error);
    return good ? EXIT_DONE : EXIT_REFUSED;
}
