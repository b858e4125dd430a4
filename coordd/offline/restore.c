/* coordd restore: creates a new single-node cluster from a backup or from a snapshot of etcd.
 *
 * The file is read twice, so that nothing is created in the directory until all checksums have been
 * verified. */
#include "coord/primitive/gap/access_survey.h"
#include "coordd/process/clock.h"
#include "coordd/commands.h"
#include "coordd/config/config_ports.h"
#include "coordd/offline/backup_file.h"
#include "coordd/offline/restore_etcd.h"
#include "coordd/offline/validation.h"

#include <stdio.h>
#include <unistd.h>

struct restore {
    struct backup_file file;
    bool is_etcd;
    struct restore_etcd etcd;
    struct datadir *directory;
    struct datadir_contents contents;
    struct arena arena;
    unsigned user; /* the owner of the files if root acts for a different user, otherwise 0 */
    char error[OFFLINE_ERROR];
};

static int usage(FILE *out)
{
    fputs(
        "usage: coordd restore FILE --data-dir DIR [--name NAME] [--skip-validation]\n\n"
        "Restores the backup FILE into DIR, which must be empty or not exist. Stop the old cluster first.\n"
        "FILE can also be a snapshot of etcd 3.4 to 3.7, with its keys, leases, users and roles.\n"
        "FILE must be uncompressed. If the command is interrupted, run it again. You can run it as root,\n"
        "because the new files get the owner of DIR or its parent.\n\n"
        "Restore the same backup on one member or on all of them, each with its own --name. Then start\n"
        "all members with their usual --initial-cluster, and they form one new cluster. Without that flag,\n"
        "the node starts a cluster of one. If it has --peer-listen, further nodes join it with --join.\n"
        "If several members were restored, the last one restored provides the data.\n\n"
        "All data returns to its state in the backup, including counters and access tokens. Each lease\n"
        "starts with its full TTL, and new fencing tokens are higher than all earlier ones.\n\n"
        "  --data-dir DIR     Data directory to create (default: coordd-data)\n"
        "  --name NAME        Name of the restored node (default: n1)\n"
        "  --skip-validation  Restore a backup even if its records are invalid\n\n"
        "The other settings of `coordd serve` are accepted too, so you can pass the node's --config file.\n",
        out);
    return out == stdout ? 0 : 2;
}

static bool check(struct restore *restore)
{
    struct backup_file *file = &restore->file;
    if (!backup_file_open(file, "restore")) return false;
    restore->is_etcd = bolt_recognizes(file->fd);
    return restore->is_etcd
               ? restore_etcd_check(&restore->etcd, file->path, file->fd, file->size, restore->error)
               : backup_file_check(file);
}

static bool create_cluster(struct restore *restore, const char *name)
{
    struct datadir_settings settings = {.name = name, .ancestor = restore->file.cluster};
    struct datadir_contents *contents = &restore->contents;
    if (!datadir_open(restore->directory, &settings, &restore->arena, contents, restore->error,
                      sizeof restore->error))
        return false;
    if (restore->is_etcd)
        return restore_etcd_import(&restore->etcd, restore->directory, contents, restore->error);
    struct next_state *next = backup_file_load(&restore->file, restore->directory);
    return next && force_new_cluster(next, contents, contents->found.identity.cluster,
                                     &contents->found.config.members[0], wallclock_ms(), restore->error,
                                     sizeof restore->error);
}

static void report(const struct restore *restore, const struct config *config)
{
    const char *data_dir = config->data_dir;
    const struct raftlog_identity *identity = &restore->contents.found.identity;
    printf("Restored %s into %s as node %s of a new cluster of one (%016llx), which continues from revision "
           "%llu.\n"
           "Start it with: coordd serve --data-dir %s\n"
           "With --initial-cluster, it serves once all members have started, either restored from this "
           "backup or empty.\n",
           restore->file.path, data_dir, identity->name, (unsigned long long)identity->cluster,
           (unsigned long long)state_mark(restore->contents.state).applied, data_dir);
    offline_print_next_steps(config, "");
    if (restore->is_etcd)
        restore_etcd_report(&restore->etcd);
    else
        offline_print_notes(restore->contents.state, restore->file.last, restore->user, false);
}

static void report_access_gaps(struct restore *restore, const struct config *config)
{
    struct access_survey survey = {.assumes_access_control = config->admin_token_file != NULL};
    struct access_facts facts = {.settings = config_ports(config)};
    const char *refusal =
        access_survey_refusal(&survey, state_rows(restore->contents.state), &facts, &restore->arena);
    if (refusal) printf("warning: with these settings, the node will refuse to start: %s\n", refusal);
    access_survey_free(&survey);
}

static bool run(struct restore *restore, const struct config *config)
{
    if (!check(restore) || !offline_become_owner(config->data_dir, &restore->user, restore->error))
        return false;
    restore->directory = datadir_take_to_restore(config->data_dir, restore->error, sizeof restore->error);
    if (!restore->directory) return false;
    bool good = create_cluster(restore, config->name);
    if (restore->file.intake) snapshot_intake_end(restore->file.intake);
    if (good && datadir_restored(restore->directory, restore->error, sizeof restore->error)) {
        report(restore, config);
        report_access_gaps(restore, config);
        offline_end(restore->directory, &restore->contents);
        return true;
    }
    struct datadir *directory = restore->directory;
    offline_end(NULL, &restore->contents);
    datadir_not_restored(directory);
    datadir_close(directory);
    return false;
}

static bool is_flag(const char *argument)
{
    return strncmp(argument, "--", 2) == 0;
}

/* Removes the FILE operand from argv and returns it, or returns NULL if there is none. It is the first argument
 * that is neither a flag nor the value of one. */
static const char *take_file_operand(int *argc, char **argv)
{
    for (int i = 0; i < *argc; i++) {
        const char *argument = argv[i];
        if (is_flag(argument) || (i && is_flag(argv[i - 1]) && !strchr(argv[i - 1], '='))) continue;
        --*argc;
        memmove(argv + i, argv + i + 1, (size_t)(*argc - i) * sizeof *argv);
        return argument;
    }
    return NULL;
}

/* Removes the flag from argv, and returns whether it was there. */
static bool take_flag(int *argc, char **argv, const char *flag)
{
    int count = *argc;
    *argc = 0;
    for (int i = 0; i < count; i++)
        if (strcmp(argv[i], flag) != 0) argv[(*argc)++] = argv[i];
    return *argc < count;
}

int restore_command(int argc, char **argv)
{
    struct restore restore = {.file = {.fd = -1, .error = restore.error}};
    struct config config;
    if (offline_wants_help(argc, argv)) return usage(stdout);
    restore.file.skips_validation = take_flag(&argc, argv, SKIP_VALIDATION);
    restore.file.path = take_file_operand(&argc, argv);
    if (!restore.file.path) return usage(stderr);
    if (strcmp(restore.file.path, "-") == 0) restore.file.path = "/dev/stdin";
    if (!offline_begin(&config, "restore", argc, argv)) return 2;
    bool good = run(&restore, &config);
    if (restore.file.fd >= 0) close(restore.file.fd);
    buffer_free(&restore.etcd.snapshot.access);
    arena_free(&restore.arena);
    config_free(&config);
    return good ? 0 : offline_failed("restore", restore.error);
}
