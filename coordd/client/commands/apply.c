/* coordd apply: declares the settings in a file. */
#include "coordd/client/settings/transactions.h"
#include "coordd/commands.h"

#include <stdio.h>

static const struct usage usage = {
    .name = "apply",
    .operands = "FILE",
    .min_operands = 1,
    .max_operands = 1,
    .text = "Declares the settings in a JSON or YAML file, or in standard input for -. The file has the "
            "sections queues, schedules, groups, quotas and policies. Each maps a name to the body of its "
            "PUT, so omitted settings return to their defaults.\n\n"
            "The whole file is checked before anything changes. coordd export --settings prints such a file.",
    .options = {
        {"diff", NULL,
         "Only print the differences; exit with 1 if there are any, and with 2 or more on an error", true},
        {"prune", "PREFIX",
         "In the sections that the file has, delete undeclared objects whose names start with PREFIX; '*' "
         "matches all names",
         true},
        {"force", NULL,
         "Also prune groups with live members, and queues that have tasks or are paused or draining", true}}};

static bool read_options(const struct cli_args *args, struct arena *arena, struct plan *plan)
{
    const char *prefix = cli_option(args, "prune");
    plan->force = cli_option(args, "force") != NULL;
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

static int run(struct objects *objects, struct plan *plan)
{
    struct cli_args *args = objects->args;
    struct document document = {.args = args, .name = args->operands[0], .arena = objects->arena};
    struct declarations declarations = {0};
    if (!read_options(args, objects->arena, plan) || !document_read(&document) ||
        !declarations_read(&document, &declarations))
        return EXIT_USAGE;
    if (!declarations.count) {
        cli_message(args, "%s is empty or declares no object, so nothing was %s", document.name,
                    plan->prune ? "pruned" : "changed");
        return plan->prune ? EXIT_USAGE : EXIT_DONE;
    }
    objects->client = cli_client(args);
    if (!objects->client) return EXIT_NO_RESPONSE;
    if (!plan_build(plan, objects, &declarations)) return cli_failed(args, &objects->response);
    if (cli_option(args, "diff")) return transactions_preview(plan, objects, &document);
    int code = transactions_commit(plan, objects, &document);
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
    code = run(&objects, &plan);
    if (cli_option(&args, "diff")) { /* As with diff(1), status 1 means only that there are differences. */
        if (code == EXIT_REJECTED) code = EXIT_USAGE;
        if (code == EXIT_DONE && plan.changed) code = EXIT_REJECTED;
    }
    buffer_free(&plan.changes);
    buffer_free(&plan.renewals);
    response_free(&objects.response);
    if (objects.client) client_close(objects.client);
    arena_free(&arena);
    return code;
}
