/* coordd apply: declares the settings in files. */
#include "coordd/cli/settings/files.h"
#include "coordd/cli/settings/memory_guard.h"
#include "coordd/cli/settings/transactions.h"
#include "coordd/commands.h"

#include <stdio.h>

static const struct usage usage = {
    .name = "apply",
    .operands = "FILE...",
    .min_operands = 1,
    .max_operands = OPERANDS_MAX,
    .text = "Declares the settings in JSON or YAML files, in directories of such files, or in standard input "
            "for -. A file has the sections queues, schedules, groups, quotas and policies. Each maps a name "
            "to the body of its PUT, so omitted settings return to their defaults.\n\n"
            "All files are checked before anything changes. coordd export --settings prints such a file. The "
            "check of the limit on schedules counts only those that you may read. Up to 200 changes normally "
            "share one transaction. More are committed in several, so repeat an interrupted command.\n\n"
            "In a directory, the .yaml, .yml and .json files are read recursively, except for hidden ones. "
            "Declare each object only once. A YAML file can have several documents, anchors and <<, and "
            "sections that start with x- are ignored. Put quotes around cron patterns, and around ambiguous "
            "strings such as no, 010 and 12:30.",
    .options = {
        {"owner", "NAME",
         "Record what is applied under this name, reset and prune only what this owner applied, and reject "
         "the objects of other owners (recommended)",
         true},
        {"diff", NULL,
         "Only print the differences; exit with 1 if there are any, and with 2 or more on an error. It shows "
         "the next five times of a changed cron schedule. It needs only read permission, but with manage it "
         "also finds contradictory settings",
         true},
        {"prune", "PREFIX",
         "Delete undeclared objects whose names start with PREFIX; '*' matches all names. Without --owner, "
         "this covers all objects in the sections that the files have. A queue that the files name as a "
         "schedule's queue or as a dead_letter stays. An empty file prevents all pruning",
         true},
        {"force", NULL,
         "Also prune groups with live members, and queues that have tasks, even finished ones, or are paused "
         "or draining. Otherwise such an object prevents all changes",
         true}}};

static bool is_owner_name(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/@");
    return size && size <= 255 && !name[size];
}

static bool read_options(const struct cli_args *args, struct arena *arena, struct plan *plan)
{
    const char *prefix = cli_option(args, "prune");
    plan->force = cli_option(args, "force") != NULL;
    plan->owner = cli_option(args, "owner");
    if (plan->owner && !is_owner_name(plan->owner)) {
        cli_message(
            args, "--owner needs a name such as shop, with 1 to 255 letters, digits or characters of -_.:/@");
        return false;
    }
    if (!prefix) {
        if (plan->force) cli_message(args, "--force needs --prune");
        return !plan->force;
    }
    if (!*prefix || *prefix == '/') {
        cli_message(args, "--prune needs the start of a name, such as shop-, or '*' for all names");
        return false;
    }
    size_t size = strlen(prefix);
    char *copy = arena_alloc(arena, size + 1);
    memcpy(copy, prefix, size + 1);
    if (copy[size - 1] == '*') copy[size - 1] = 0;
    plan->prune = copy;
    return true;
}

static int run(struct objects *objects, struct files *files, struct plan *plan)
{
    struct cli_args *args = objects->args;
    memory_guard_begin();
    if (!read_options(args, objects->arena, plan) || !files_read(files)) return EXIT_USAGE;
    /* An empty file often comes from a template that failed to render. */
    if (!files->declarations.count || (files->empty && plan->prune)) {
        cli_message(args, "%s is empty or declares no object, so nothing was %s",
                    files->empty ? files->empty : args->operands[0], plan->prune ? "pruned" : "changed");
        return plan->prune ? EXIT_USAGE : EXIT_DONE;
    }
    objects->client = cli_client(args);
    if (!objects->client) return EXIT_NO_RESPONSE;
    if (!plan_build(plan, objects, &files->declarations)) return cli_failed(args, &objects->response);
    if (cli_option(args, "diff")) return transactions_preview(plan, objects, &files->declarations);
    memory_guard_end();
    int code = transactions_commit(plan, objects, &files->declarations);
    if (code == EXIT_DONE) printf("%zu changed, %zu unchanged\n", plan->changed, plan->unchanged);
    return code;
}

int apply_command(int argc, char **argv)
{
    struct cli_args args;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    struct arena arena = {0};
    struct objects objects = {.args = &args, .arena = &arena};
    struct plan plan = {0};
    struct files files = {.args = &args, .arena = &arena};
    code = run(&objects, &files, &plan);
    declarations_report_doubts(&files.declarations, NULL, (struct slice){0});
    if (cli_option(&args, "diff")) { /* As with diff(1), status 1 means only that there are differences. */
        if (code == EXIT_REJECTED) code = EXIT_USAGE;
        if (code == EXIT_DONE && plan.changed) code = EXIT_REJECTED;
    }
    declarations_free(&files.declarations);
    buffer_free(&plan.changes);
    buffer_free(&plan.renewals);
    objects_close(&objects);
    arena_free(&arena);
    return code;
}
