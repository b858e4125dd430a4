/* coordd backup: downloads a backup from the first node that provides one, and verifies it while writing
 * it to a temporary file. The file gets its final name only once it is complete, valid and durable. */
#include "base/failure.h"
#include "base/json.h"
#include "coord/journal/journal.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/backup_pipe.h"
#include "coordd/cli/commands/backup_validate.h"
#include "coordd/cli/signals.h"
#include "coordd/commands.h"

#include "storage/snapshot/backup.h"
#include "storage/disk.h"
#include "storage/pacing.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    FLUSH_BYTES = 256 * 1024, /* bytes written between write-backs */
    /* After this long without data, the client probes the node, which then has the same time to respond. */
    STALL_MS = 5000
};

static const struct usage usage = {
    .name = "backup",
    .operands = "FILE",
    .min_operands = 1,
    .max_operands = 1,
    .text = "Downloads a backup of a running cluster from the first node that provides one. An existing FILE "
            "is replaced only after the new backup is complete and verified. If FILE is -, the backup goes "
            "to standard output.",
    .options = {
        {"keep", "N",
         "Treat FILE as a directory: add a dated backup, verify it on the disk, and keep only the "
         "newest N backups of this cluster",
         true},
        {"validate", NULL,
         "Also run the checks of `coordd restore`. They unpack the backup next to FILE, or in $TMPDIR if "
         "FILE is on a network file system. If they fail, or lack memory or disk space, the backup is kept "
         "as *.unvalidated, and replaces no other backup. --pipe still receives it, unless it was found "
         "invalid",
         true},
        {"pipe", "COMMAND",
         "Also pass the verified backup to this bash command on standard input, e.g. to encrypt and upload "
         "it. $COORDD_BACKUP_NAME is its file name. If any program in COMMAND fails, the backup fails, which "
         "a shell pipe cannot detect. With --keep, it then stays as *-unsent.backup until the next run",
         true}}};

struct backup {
    const char *path;         /* "-": standard output */
    char target[PATH_MAX];    /* `path` with symbolic links resolved */
    char part[PATH_MAX + 16]; /* name of the temporary file; "" if there is none */
    int file;
    unsigned long keep; /* If this is not 0, `path` is a directory. */
    const char *pipe;   /* The command of --pipe, or NULL. */
    bool validates;
    const struct cluster *cluster;
    struct client *client;
    struct response response;
    struct backup_reader *reader;
    int signals[2]; /* a signalfd and -1, for the poll hook */
    /* `size` counts the bytes received. The other two hold the size and the time when the download last
     * made progress or the node was last probed. */
    uint64_t size, progress_size, progress_ms;
    size_t unflushed;
    char unresponsive_node[1024]; /* the endpoint that was abandoned because it stopped responding, or "" */
    bool interrupted;
    bool wrote_stdout; /* part of the backup has gone to standard output */
    bool download_failed;
    bool write_failed; /* the file cannot be written, so trying another node is pointless */
    char error[2048];
};

/* --- writing --- */

static bool fail_write(struct backup *backup, const char *action)
{
    backup->write_failed = true;
    return FAILURE(backup->error, sizeof backup->error, "%s cannot be %s: %s", backup->path, action,
                   strerror(errno));
}

static bool is_stdout(const struct backup *backup)
{
    return strcmp(backup->path, "-") == 0;
}

/* The fallback for file systems without locks. Each run uses a unique temporary name, so a run that is
 * killed leaves its file behind. */
static bool open_unique_part(struct backup *backup)
{
    close(backup->file);
    unlink(backup->part);
    snprintf(backup->part, sizeof backup->part, "%s.part.XXXXXX", backup->target);
    backup->file = mkostemp(backup->part, O_CLOEXEC);
    return backup->file >= 0;
}

/* Opens and locks the temporary file. All backups to one target use the same temporary name, so the next
 * run reuses the file that a killed run left behind. Another run may rename the file between our open and
 * our flock, so the loop checks that the name still refers to the locked file. */
static bool open_part(struct backup *backup)
{
    struct stat opened, named;
    bool locked = false;
    while (!locked) {
        backup->file = open(backup->part, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (backup->file < 0) return false;
        if (flock(backup->file, LOCK_EX | LOCK_NB)) return errno != EWOULDBLOCK && open_unique_part(backup);
        locked = fstat(backup->file, &opened) == 0 && stat(backup->part, &named) == 0 &&
                 opened.st_ino == named.st_ino && opened.st_dev == named.st_dev;
        if (!locked) close(backup->file);
    }
    return true;
}

static bool find_target(struct backup *backup)
{
    struct stat info;
    if (backup->keep) {
        errno = ENAMETOOLONG;
        return snprintf(backup->target, sizeof backup->target, "%s/coordd", backup->path) <
                   PATH_MAX - NAME_MAX ||
               fail_write(backup, "written");
    }
    if (realpath(backup->path, backup->target)) return true;
    if (errno == ENOENT && lstat(backup->path, &info)) {
        errno = ENAMETOOLONG;
        return snprintf(backup->target, sizeof backup->target, "%s", backup->path) < PATH_MAX ||
               fail_write(backup, "written");
    }
    if (errno != ENOENT) return fail_write(backup, "written");
    return FAILURE(backup->error, sizeof backup->error,
                   "%s is a broken symbolic link; specify the path of the file itself", backup->path);
}

static bool open_file(struct backup *backup)
{
    struct stat info;
    backup->file = STDOUT_FILENO;
    if (is_stdout(backup)) return true;
    if (!backup->keep && stat(backup->path, &info) == 0 && !S_ISREG(info.st_mode))
        return FAILURE(backup->error, sizeof backup->error,
                       "%s is not a regular file; specify a file, or - for standard output", backup->path);
    if (!find_target(backup)) return false;
    snprintf(backup->part, sizeof backup->part, "%s.part", backup->target);
    if (open_part(backup)) return true;
    backup->part[0] = 0;
    if (errno != EWOULDBLOCK) return fail_write(backup, "written");
    return FAILURE(backup->error, sizeof backup->error, "%s is being written by another coordd backup",
                   backup->path);
}

static bool write_all(int file, const char *data, size_t size)
{
    while (size) {
        ssize_t written = write(file, data, size);
        if (written < 0 && errno == EINTR) continue;
        if (written <= 0) return false;
        data += written;
        size -= (size_t)written;
    }
    return true;
}

/* Writes a chunk. A node may share this disk and page cache, and its fsync calls would wait behind a large
 * backlog of our writes. The data is therefore written back in small batches and dropped from the cache.
 * Some systems skip that write-back, so a flush after each step (storage/pacing.h) bounds the backlog. */
static bool write_chunk(struct backup *backup, struct slice chunk)
{
    if (!write_all(backup->file, (const char *)chunk.data, chunk.size)) return false;
    backup->unflushed += chunk.size;
    if (is_stdout(backup) || backup->unflushed < FLUSH_BYTES) return true;
    bool ends_step = backup->size % PACING_STEP_BYTES < backup->unflushed;
    backup->unflushed = 0;
    if (ends_step ? fdatasync(backup->file) != 0 : !pacing_write_back(backup->file)) return false;
    posix_fadvise(backup->file, 0, 0, POSIX_FADV_DONTNEED);
    return true;
}

static bool commit_file(struct backup *backup)
{
    char folder[sizeof backup->target];
    if (is_stdout(backup)) return true;
    if (fsync(backup->file) || rename(backup->part, backup->target)) return fail_write(backup, "written");
    backup->part[0] = 0;
    snprintf(folder, sizeof folder, "%s", backup->target);
    errno = -disk_sync_directory(dirname(folder));
    return !errno || fail_write(backup, "flushed");
}

/* --- a directory of backups --- */

/* Older backups are about to be deleted, so this reads the new one back from the disk. */
static bool verify_file(struct backup *backup)
{
    uint8_t piece[64 * 1024];
    if (fsync(backup->file) || lseek(backup->file, 0, SEEK_SET)) return fail_write(backup, "written");
    posix_fadvise(backup->file, 0, 0, POSIX_FADV_DONTNEED);
    backup_reader_free(backup->reader);
    backup->reader = backup_reader_new(NULL, NULL);
    ssize_t got;
    do got = read(backup->file, piece, sizeof piece);
    while (got > 0 && backup_read(backup->reader, slice_of(piece, (size_t)got)));
    if (got < 0) return fail_write(backup, "read");
    return (!got && backup_read_finish(backup->reader)) ||
           FAILURE(backup->error, sizeof backup->error, "the written file %s", backup_fault(backup->reader));
}

/* Backups of other clusters stay, so that a cluster which has lost its data and started empty does not
 * replace the backups that could restore it. The new backup stays even if the clock has been set back. */
static bool delete_oldest(struct backup *backup, unsigned long long cluster)
{
    char pattern[64], path[PATH_MAX];
    snprintf(pattern, sizeof pattern, "coordd-%016llx-????????T??????Z.backup", cluster);
    struct dirent **entries;
    int count = scandir(backup->path, &entries, NULL, alphasort);
    if (count < 0) return fail_write(backup, "listed");
    bool good = true;
    for (unsigned long found = 1; count--; free(entries[count])) {
        snprintf(path, sizeof path, "%s/%s", backup->path, entries[count]->d_name);
        if (fnmatch(pattern, entries[count]->d_name, 0) != 0 || strcmp(path, backup->target) == 0) continue;
        if (++found > backup->keep && unlink(path) && errno != ENOENT)
            good = fail_write(backup, "cleared of old backups");
    }
    free(entries);
    return good;
}

static bool send_to_pipe(const struct backup *backup, char *reason, size_t size)
{
    const char *slash = strrchr(backup->target, '/');
    return !backup->pipe ||
           backup_pipe(backup->pipe, backup->part, slash ? slash + 1 : backup->target, reason, size);
}

/* If the command of --pipe fails, the backup is still valid, so it is kept under the name `unsent`. */
static bool pipe_and_commit(struct backup *backup, const char *unsent)
{
    char reason[256];
    if (send_to_pipe(backup, reason, sizeof reason)) return commit_file(backup);
    memmove(backup->target, unsent, strlen(unsent) + 1);
    return commit_file(backup) && FAILURE(backup->error, sizeof backup->error,
                                          "%s; the backup is only in %.1500s", reason, backup->target);
}

/* A backup that fails is still the newest copy of the data, so it is kept under the name `unvalidated`.
 * A machine that is too small for the checks must not stop the off-site copies. */
static bool validate(struct backup *backup, const char *unvalidated)
{
    char reason[512], unsent[256];
    enum validation result =
        backup->validates ? backup_validate(backup->part, reason, sizeof reason) : VALIDATION_PASSED;
    if (result == VALIDATION_PASSED) return true;
    if (result == VALIDATION_IMPOSSIBLE && !send_to_pipe(backup, unsent, sizeof unsent))
        fprintf(stderr, "warning: %s\n", unsent);
    memcpy(backup->target, unvalidated, strlen(unvalidated) + 1);
    return commit_file(backup) &&
           FAILURE(backup->error, sizeof backup->error,
                   "validation failed: %s; the new backup is in %.1400s, and older backups are unchanged",
                   reason, backup->target);
}

static bool commit_to_file(struct backup *backup)
{
    char unvalidated[PATH_MAX];
    errno = ENAMETOOLONG;
    if (backup->validates &&
        snprintf(unvalidated, sizeof unvalidated, "%s.unvalidated", backup->target) >= PATH_MAX)
        return fail_write(backup, "written");
    return (!backup->pipe || verify_file(backup)) && validate(backup, unvalidated) &&
           pipe_and_commit(backup, backup->target);
}

/* All unsent backups have the same name, so that retries neither fill the disk nor displace the dated backups.
 * So do all unvalidated ones. */
static bool commit_to_directory(struct backup *backup)
{
    char date[32], unsent[PATH_MAX], unvalidated[PATH_MAX];
    time_t now = time(NULL);
    unsigned long long cluster = backup_head(backup->reader)->cluster;
    strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &(struct tm){0}));
    snprintf(backup->target, sizeof backup->target, "%s/coordd-%016llx-%s.backup", backup->path, cluster,
             date);
    snprintf(unsent, sizeof unsent, "%s/coordd-%016llx-unsent.backup", backup->path, cluster);
    snprintf(unvalidated, sizeof unvalidated, "%s/coordd-%016llx.unvalidated", backup->path, cluster);
    if (!verify_file(backup) || !validate(backup, unvalidated) || !pipe_and_commit(backup, unsent))
        return false;
    unlink(unvalidated);
    unlink(unsent);
    return delete_oldest(backup, cluster);
}

/* --- fetching --- */

static bool handle_chunk(void *context, struct slice chunk)
{
    struct backup *backup = context;
    if (!backup_read(backup->reader, chunk)) return false;
    backup->wrote_stdout |= is_stdout(backup);
    backup->size += chunk.size;
    return write_chunk(backup, chunk) || fail_write(backup, "written");
}

/* Probes /livez of the current node. A node writes the whole backup to its own disk before it sends the
 * first byte. That can take long, but the node responds to other requests meanwhile. */
static bool node_is_alive(const struct backup *backup)
{
    struct response response = {0};
    struct cluster node = *backup->cluster;
    node.endpoints = client_node_url(backup->client);
    struct client *client = client_open(&node, (char[512]){0}, 512);
    struct request request = {.target = "/livez", .attempt_ms = STALL_MS, .until_ms = 1};
    if (client) client_send(client, &request, &response);
    bool alive = response.status;
    response_free(&response);
    client_close(client);
    return alive;
}

/* Shows the progress on a terminal, and cancels the download on a signal or if the node stops responding. */
static int poll_hook(void *context)
{
    struct backup *backup = context;
    struct signalfd_siginfo info;
    if (read(backup->signals[0], &info, sizeof info) == sizeof info && info.ssi_signo != SIGCHLD)
        backup->interrupted = true;
    if (isatty(STDERR_FILENO)) fprintf(stderr, "\r%llu MiB ", (unsigned long long)backup->size >> 20);
    if (backup->interrupted) return -1;
    if (backup->size == backup->progress_size && boot_ms() < backup->progress_ms + STALL_MS) return 500;
    if (backup->size == backup->progress_size && !node_is_alive(backup))
        snprintf(backup->unresponsive_node, sizeof backup->unresponsive_node, "%s",
                 client_node(backup->client));
    backup->progress_size = backup->size;
    backup->progress_ms = boot_ms();
    return *backup->unresponsive_node ? -1 : 500;
}

/* Sets the error message, unless an earlier step has set one. */
static void explain_failure(struct backup *backup)
{
    if (*backup->error) return;
    if (*backup_fault(backup->reader))
        snprintf(backup->error, sizeof backup->error, "the download %s", backup_fault(backup->reader));
    else if (*backup->unresponsive_node)
        snprintf(backup->error, sizeof backup->error, "%s has stopped responding", backup->unresponsive_node);
    else if (backup->interrupted)
        snprintf(backup->error, sizeof backup->error, "interrupted; %s%s",
                 is_stdout(backup) ? "the output" : backup->path,
                 is_stdout(backup) ? " is incomplete" : " was not changed");
    else
        snprintf(backup->error, sizeof backup->error, "%s%s", backup->response.reason,
                 response_hint(&backup->response));
}

static bool fetch(struct backup *backup)
{
    if (backup->reader) backup_reader_free(backup->reader);
    backup->reader = backup_reader_new(NULL, NULL);
    backup->error[0] = 0;
    backup->size = backup->progress_size = 0;
    backup->progress_ms = boot_ms();
    *backup->unresponsive_node = 0;
    if (!is_stdout(backup) && (ftruncate(backup->file, 0) || lseek(backup->file, 0, SEEK_SET)))
        return fail_write(backup, "written");
    struct request request = {.target = "/v1/snapshot?confirm=true",
                              .accept = "application/octet-stream",
                              .pacing = RETRY_UNPACED,
                              .on_data = handle_chunk,
                              .context = backup};
    if (client_send(backup->client, &request, &backup->response) && backup->response.complete &&
        backup_read_finish(backup->reader))
        return true;
    explain_failure(backup);
    return false;
}

/* Tries the next node if a download is interrupted, stalls or is corrupt. */
static bool fetch_from_any(struct backup *backup)
{
    for (size_t tries = client_node_count(backup->client); tries; tries--) {
        if (fetch(backup)) return true;
        bool next = backup->response.status == 200 || *backup->unresponsive_node;
        if (!next || backup->interrupted || backup->wrote_stdout || backup->write_failed) return false;
    }
    return false;
}

static void report(const struct backup *backup)
{
    const struct snapshot_place *place = backup_place(backup->reader);
    const struct backup_head *head = backup_head(backup->reader);
    fprintf(is_stdout(backup) ? stderr : stdout,
            "%s: backup of cluster %016llx at revision %llu, %llu records\n",
            backup->keep ? backup->target : backup->path, (unsigned long long)head->cluster,
            (unsigned long long)place->index, (unsigned long long)backup_rows(backup->reader));
}

static bool run(struct backup *backup, struct cli_args *args)
{
    backup->cluster = &args->cluster;
    backup->client = client_open(&args->cluster, backup->error, sizeof backup->error);
    if (!backup->client) return false;
    signal(SIGPIPE, SIG_IGN);
    backup->signals[0] = signalfd(-1, signals_block(), SFD_CLOEXEC | SFD_NONBLOCK);
    client_set_poll_hook(backup->client, backup->signals, poll_hook, backup);
    if (!open_file(backup)) return false;
    backup->download_failed = !fetch_from_any(backup);
    return !backup->download_failed && (backup->keep ? commit_to_directory(backup) : commit_to_file(backup));
}

/* Only this process knows whether the backup was stored. A node records a failed download itself. */
static void send_outcome(struct backup *backup, const struct cli_args *args, bool good)
{
    if (!backup->client || (backup->download_failed && !backup->write_failed)) return;
    char detail[JOURNAL_TEXT_MAX + 1];
    struct buffer target = {0};
    struct response response = {0};
    if (good)
        snprintf(detail, sizeof detail, "%llu bytes, up to revision %llu", (unsigned long long)backup->size,
                 (unsigned long long)backup_place(backup->reader)->index);
    else
        snprintf(detail, sizeof detail, "%.*s", JOURNAL_TEXT_MAX, backup->error);
    detail[utf8_size(slice_text(detail))] = 0;
    target_add(&target, "/v1/snapshot/outcome?failed=%s&detail=%s", good ? "false" : "true", detail);
    client_set_poll_hook(backup->client, NULL, NULL, NULL);
    struct request request = {.method = "POST",
                              .target = target_text(&target),
                              .idempotent = true,
                              .until_ms = good ? boot_ms() + STALL_MS : 1};
    if (!client_send(backup->client, &request, &response) && good)
        cli_message(args, "the backup is complete, but the cluster has not recorded it: %s", response.reason);
    response_free(&response);
    buffer_free(&target);
}

static int failure_code(const struct backup *backup, const struct cli_args *args)
{
    if (backup->client && (!backup->download_failed || backup->write_failed || backup->interrupted))
        return EXIT_REJECTED;
    return cli_exit_code(args, &backup->response) == EXIT_DENIED ? EXIT_DENIED : EXIT_NO_RESPONSE;
}

int backup_command(int argc, char **argv)
{
    struct cli_args args;
    struct backup backup = {.signals = {-1, -1}};
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    backup.path = args.operands[0];
    if (!cli_count(&args, "keep", &backup.keep)) return EXIT_USAGE;
    if (backup.keep && is_stdout(&backup)) {
        cli_message(&args, "--keep needs a directory instead of standard output");
        return EXIT_USAGE;
    }
    backup.validates = cli_option(&args, "validate") != NULL;
    if (backup.validates && is_stdout(&backup)) {
        cli_message(&args, "--validate needs a file or directory instead of standard output");
        return EXIT_USAGE;
    }
    backup.pipe = cli_option(&args, "pipe");
    if (backup.pipe && (!*backup.pipe || is_stdout(&backup))) {
        cli_message(&args, "--pipe needs a command, and a file or directory instead of standard output");
        return EXIT_USAGE;
    }
    if (is_stdout(&backup) && isatty(STDOUT_FILENO)) {
        cli_message(&args, "standard output is a terminal, which would corrupt the backup; redirect it to a "
                           "file, and run docker exec or kubectl exec without -t");
        return EXIT_USAGE;
    }
    bool good = run(&backup, &args);
    code = good ? EXIT_DONE : failure_code(&backup, &args);
    if (isatty(STDERR_FILENO)) fputs("\r\033[K", stderr);
    if (good) report(&backup);
    if (*backup.part) unlink(backup.part);
    send_outcome(&backup, &args, good);
    if (backup.reader) backup_reader_free(backup.reader);
    client_close(backup.client);
    response_free(&backup.response);
    if (!good) cli_message(&args, "%s", backup.error);
    return code;
}
