/* coordd convert: writes a backup in the format of another system. It unpacks the backup in a scratch directory
 * next to the output, which appears only when it is complete. */
#include "coordd/offline/convert.h"

#include "base/failure.h"
#include "coordd/commands.h"
#include "coordd/offline/backup_file.h"
#include "coordd/offline/bolt.h"
#include "coordd/offline/convert_zookeeper.h"
#include "coordd/offline/validation.h"
#include "storage/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

static const struct target {
    const char *name, *about;
    bool (*convert)(struct conversion *conversion);
} targets[] = {
    {"etcd", "A snapshot for `etcdutl snapshot restore`", convert_to_etcd},
    {"zookeeper", "A data directory for ZooKeeper", convert_to_zookeeper},
};
enum { TARGETS = sizeof targets / sizeof *targets, OPEN_DIRECTORIES = 8 };

struct convert {
    const struct target *target;
    struct backup_file file;
    char *output;
    char scratch[PATH_MAX], data[PATH_MAX + 8], draft[PATH_MAX + 8];
    struct conversion conversion;
};

static int usage(FILE *out)
{
    fputs("usage: coordd convert BACKUP OUTPUT --to FORMAT [--skip-validation]\n\n"
          "Writes the data of BACKUP for another system, and lists what that system cannot store.\n"
          "OUTPUT must not exist. Its disk must be local, with space for the unpacked backup too.\n\n"
          "  --to FORMAT        One of the formats below\n"
          "  --skip-validation  Convert a backup even if its records are invalid\n\n"
          "Formats:\n",
          out);
    for (size_t i = 0; i < TARGETS; i++) fprintf(out, "  %-17s  %s\n", targets[i].name, targets[i].about);
    return out == stdout ? 0 : 2;
}

static bool parse(struct convert *convert, int argc, char **argv)
{
    const char *format = "";
    char *error = convert->conversion.error;
    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], "--to") == 0)
            format = i + 1 < argc ? argv[++i] : "";
        else if (slice_starts_with(slice_text(argv[i]), SLICE("--to=")))
            format = argv[i] + strlen("--to=");
        else if (strcmp(argv[i], SKIP_VALIDATION) == 0)
            convert->file.skips_validation = true;
        else if (argv[i][0] == '-' || convert->output)
            return FAILURE(error, OFFLINE_ERROR, "unexpected argument %s", argv[i]);
        else if (convert->file.path)
            convert->output = argv[i];
        else
            convert->file.path = argv[i];
    }
    if (!convert->output || !*convert->output)
        return FAILURE(error, OFFLINE_ERROR, "BACKUP and OUTPUT are required");
    for (size_t end = strlen(convert->output); end > 1 && convert->output[end - 1] == '/';)
        convert->output[--end] = 0;
    for (size_t i = 0; i < TARGETS; i++)
        if (strcmp(format, targets[i].name) == 0) convert->target = &targets[i];
    return convert->target || FAILURE(error, OFFLINE_ERROR, "--to must name one of the formats below");
}

static bool unpack_and_convert(struct convert *convert)
{
    struct conversion *conversion = &convert->conversion;
    struct datadir *directory = datadir_take_to_restore(convert->data, conversion->error, OFFLINE_ERROR);
    struct datadir_contents contents = {0};
    struct arena arena = {0};
    bool opened = directory && datadir_open(directory, &(struct datadir_settings){0}, &arena, &contents,
                                            conversion->error, OFFLINE_ERROR);
    struct next_state *next = opened ? backup_file_load(&convert->file, directory) : NULL;
    if (next) {
        conversion->output = convert->draft;
        conversion->rows = state_rows(next->state);
        conversion->revision = convert->file.last;
        conversion->time_ms = state_mark(next->state).time_ms;
    } else if (strcmp(conversion->error, OFFLINE_NO_SPACE) == 0) {
        snprintf(conversion->error, OFFLINE_ERROR, "the disk of %s has no space for the unpacked backup",
                 convert->output);
    }
    bool good = next && convert->target->convert(conversion);
    if (convert->file.intake) snapshot_intake_end(convert->file.intake);
    offline_end(directory, &contents);
    arena_free(&arena);
    return good;
}

static int flush_entry(const char *path, const struct stat *info, int kind, struct FTW *place)
{
    (void)info, (void)kind, (void)place;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -1;
    int result = fsync(fd);
    close(fd);
    return result;
}

static bool fail_to_write(struct convert *convert)
{
    return FAILURE(convert->conversion.error, OFFLINE_ERROR, "%s cannot be written: %s", convert->output,
                   strerror(errno));
}

static bool is_free(struct convert *convert)
{
    struct stat info;
    return lstat(convert->output, &info) != 0 ||
           FAILURE(convert->conversion.error, OFFLINE_ERROR, "%s already exists; choose another name",
                   convert->output);
}

static bool publish(struct convert *convert)
{
    char parent[PATH_MAX];
    memcpy(parent, convert->scratch, sizeof parent);
    if (nftw(convert->draft, flush_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS))
        return fail_to_write(convert);
    if (!is_free(convert)) return false;
    return (!rename(convert->draft, convert->output) && !flush_entry(dirname(parent), NULL, 0, NULL)) ||
           fail_to_write(convert);
}

static bool run(struct convert *convert)
{
    if (!is_free(convert) || !backup_file_open(&convert->file, "convert")) return false;
    if (bolt_recognizes(convert->file.fd))
        return FAILURE(convert->conversion.error, OFFLINE_ERROR,
                       "%s is a snapshot of etcd, not a backup of coordd", convert->file.path);
    if (!backup_file_check(&convert->file)) return false;
    snprintf(convert->scratch, sizeof convert->scratch, "%s.tmp-XXXXXX", convert->output);
    if (!mkdtemp(convert->scratch)) return fail_to_write(convert);
    snprintf(convert->data, sizeof convert->data, "%s/data", convert->scratch);
    snprintf(convert->draft, sizeof convert->draft, "%s/output", convert->scratch);
    bool good = unpack_and_convert(convert) && publish(convert);
    if (disk_remove_tree(convert->scratch))
        fprintf(stderr, "warning: %s could not be deleted\n", convert->scratch);
    return good;
}

int convert_command(int argc, char **argv)
{
    struct convert convert = {.file = {.fd = -1, .error = convert.conversion.error}};
    struct buffer *report = &convert.conversion.report;
    if (offline_wants_help(argc, argv)) return usage(stdout);
    if (!parse(&convert, argc, argv)) {
        offline_failed("convert", convert.conversion.error);
        return usage(stderr);
    }
    offline_prepare_process();
    bool good = run(&convert);
    if (good)
        printf("Converted %s to %s.\n%.*s", convert.file.path, convert.output,
               SLICE_ARGS(buffer_slice(report)));
    if (convert.file.fd >= 0) close(convert.file.fd);
    buffer_free(report);
    return good ? 0 : offline_failed("convert", convert.conversion.error);
}
