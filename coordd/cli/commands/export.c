/* coordd export: prints the keys of a prefix in the format of key_file.h, or a file for coordd apply. */
#include "coordd/cli/commands/key_file.h"
#include "coordd/cli/commands/key_pages.h"
#include "coordd/cli/settings/exported.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <errno.h>
#include <jansson.h>

static const struct usage usage = {
    .name = "export",
    .operands = "[PREFIX]",
    .max_operands = 1,
    .text = "Prints the keys that start with PREFIX and their values as JSON Lines, all at one revision. "
            "Without PREFIX, it prints all keys. Keys that you may not read are omitted. A key with a lease "
            "is exported with its remaining time, or with its full TTL if the lease has ended since that "
            "revision.\n\n"
            "The first and the last line describe the export, so that coordd import can reject an incomplete "
            "one. If you add or remove keys, also remove those two lines.",
    .options = {CLI_AT_OPTIONS,
                {"settings", NULL,
                 "Instead of keys, print the queues, schedules, groups, quotas and policies whose names "
                 "start with PREFIX, as a file for coordd apply",
                 true}}};

static void print_key(json_t *entry)
{
    static const char *const omitted[] = {"size", "revision", "create_revision", "version", "ttl_ms"};
    json_t *ttl = json_object_get(entry, "ttl_ms");
    if (json_is_integer(ttl) && !json_integer_value(json_object_get(entry, "expires_in_ms")))
        json_object_set(entry, "expires_in_ms", ttl);
    for (size_t i = 0; i < sizeof omitted / sizeof *omitted; i++) json_object_del(entry, omitted[i]);
    if (json_is_null(json_object_get(entry, "lease"))) {
        json_object_del(entry, "lease");
        json_object_del(entry, "expires_in_ms");
    }
    table_print_json(stdout, entry);
    putchar('\n');
}

static int print_all(struct key_pages *pages)
{
    unsigned long long count = 0, revision = pages->revision;
    printf("{\"coordd_export\":%d,\"revision\":%llu}\n", KEY_FILE_FORMAT, revision);
    for (json_t *keys; !ferror(stdout) && (keys = key_pages_next(pages)); count += json_array_size(keys))
        for (size_t i = 0; i < json_array_size(keys); i++) print_key(json_array_get(keys, i));
    if (pages->complete) printf("{\"exported_keys\":%llu}\n", count);
    if (fflush(stdout) || ferror(stdout)) {
        cli_message(pages->args, "cannot write to standard output: %s; the export is incomplete",
                    strerror(errno));
        return EXIT_REJECTED;
    }
    if (!pages->complete) {
        cli_message(pages->args, "the export is incomplete");
        return cli_failed(pages->args, &pages->response);
    }
    if (!count) cli_message(pages->args, "no key has this prefix at revision %llu", revision);
    return EXIT_DONE;
}

static int export_settings(struct cli_args *args)
{
    if (cli_option(args, "at") || cli_option(args, "at-time")) {
        cli_message(args, "--settings can export only the current state; remove --at and --at-time");
        return EXIT_USAGE;
    }
    struct arena arena = {0};
    struct objects objects = {.args = args, .client = cli_client(args), .arena = &arena};
    struct buffer file = {0};
    int code = EXIT_DONE;
    if (!objects.client) return EXIT_NO_RESPONSE;
    if (!exported_write(&objects, args->operands[0] ? args->operands[0] : "", &file)) {
        code = cli_failed(args, &objects.response);
    } else if (fwrite(file.data, 1, file.size, stdout) != file.size || fflush(stdout)) {
        cli_message(args, "cannot write to standard output: %s; the export is incomplete", strerror(errno));
        code = EXIT_REJECTED;
    }
    buffer_free(&file);
    objects_close(&objects);
    arena_free(&arena);
    return code;
}

int export_command(int argc, char **argv)
{
    struct cli_args args;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    if (cli_option(&args, "settings")) return export_settings(&args);
    struct key_pages pages = {.args = &args, .client = cli_client(&args)};
    if (!pages.client) return EXIT_NO_RESPONSE;
    code = key_pages_open(&pages) ? print_all(&pages) : cli_failed(&args, &pages.response);
    response_free(&pages.response);
    client_close(pages.client);
    return code;
}
