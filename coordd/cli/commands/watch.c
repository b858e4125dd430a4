/* coordd watch: prints changes or runs a command for them, and resumes on another node if the stream ends. */
#include "coordd/cli/http/events.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/trigger.h"
#include "coordd/cli/table.h"
#include "coordd/commands.h"

#include <jansson.h>

static const struct usage usage = {
    .name = "watch",
    .operands = "[PREFIX]",
    .max_operands = 1,
    .optional_command = true,
    .json = true,
    .text =
        "Prints each change to the objects whose paths start with PREFIX, such as /locks/, /kv/app/ or "
        "/queues/mail, until it is stopped. Without PREFIX, it watches all objects.\n\n"
        "If a node fails, the watch resumes on another node without missing or repeating a change. Only "
        "the output of --initial may start again. If the history no longer reaches back far enough, it "
        "exits with 1. If the cluster is recreated, it starts again from the first revision. With --initial, "
        "it instead prints a reset event and the current objects in both cases.\n\n"
        "With PREFIX and COMMAND, it prints no events. It runs COMMAND at the start and after changes, "
        "one run at a time. A run starts 200 ms after the last change of a burst, and at most 2 seconds "
        "after the first. A run that fails is retried, with pauses of up to 30 seconds.",
    .options = {{"since", "REVISION",
                 "Start with the first change after this revision (default: the current revision)", true},
                {"since-time", "TIME",
                 "Start with the first change after this time, e.g. 2026-12-24T08:00:00Z", true},
                {"types", "TYPE,...",
                 "Print only events of these types, e.g. acquired,released (default: all types)", false},
                {"initial", NULL, "Print the existing objects before the changes", true},
                {"events", "N", "Exit after N events (default: no limit)", true},
                {"run-timeout", "DURATION",
                 "Stop a run of COMMAND after this long, and retry it (default: no limit)", true}}};

struct watch {
    const struct cli_args *args;
    struct trigger trigger; /* only with a command */
    char since[24];
    const char *since_time; /* applies until the first revision is known */
    bool initial;           /* the initial state has not been received completely */
    bool history_lost;      /* the history no longer reaches back to `since` */
    unsigned long left;     /* events still to print; 0: unlimited */
    bool done;
    uint64_t pause_ms; /* before the next reconnect */
    /* `printed` counts the events received so far of an incomplete revision. The node sends them again
     * after a reconnect, and `skip` counts how many of them must still be dropped. */
    unsigned printed, skip;
};

static void print_event(struct watch *watch, const json_t *event, const char *type)
{
    struct buffer text = {0};
    const json_t *path = json_object_get(event, "path");
    if (!watch->args->json) {
        const char *time = json_string_value(json_object_get(event, "time"));
        table_add_text(&text, json_is_string(path) ? json_string_value(path) : "(not UTF-8)");
        printf("%s  %-12s %.*s  ", time ? time : "-", type, SLICE_ARGS(buffer_slice(&text)));
    }
    table_print_json(stdout, watch->args->json ? event : json_object_get(event, "data"));
    putchar('\n');
    watch->done = fflush(stdout) || ferror(stdout) || (watch->left && --watch->left == 0);
    buffer_free(&text);
}

static bool handle_event(void *context, json_t *event)
{
    struct watch *watch = context;
    const char *type = json_string_value(json_object_get(event, "type"));
    json_int_t revision = json_integer_value(json_object_get(event, "revision"));
    if (!type || strcmp(type, "end") == 0) return true;
    watch->pause_ms = EVENTS_PAUSE_MS;
    watch->history_lost = strcmp(type, "reset") == 0;
    if (watch->history_lost) return false;
    bool bookmark = strcmp(type, "bookmark") == 0;
    /* A stream that does not resume from a revision may follow changes that no run has seen. */
    if (watch->args->has_command && (!bookmark || !*watch->since)) trigger_request(&watch->trigger);
    if (bookmark)
        watch->initial = false;
    else if (watch->skip)
        watch->skip--;
    else if (!watch->args->has_command)
        print_event(watch, event, type);
    watch->printed++;
    if (watch->done) return false;
    if (watch->initial || json_is_true(json_object_get(event, "more"))) return true;
    snprintf(watch->since, sizeof watch->since, "%lld", (long long)revision);
    watch->printed = watch->skip = 0;
    return true;
}

static void read_once(struct watch *watch, struct client *client, struct response *response)
{
    struct buffer target = {0};
    const char *prefix = watch->args->operands[0];
    watch->skip = watch->initial ? 0 : watch->printed;
    watch->printed = 0;
    target_add(&target, "/v1/watch?prefix=%s", prefix ? prefix : "/");
    cli_parameters(watch->args, &target);
    if (watch->initial)
        buffer_add_text(&target, "&initial=true");
    else if (*watch->since)
        target_add(&target, "&since=%s", watch->since);
    else if (watch->since_time)
        target_add(&target, "&since_time=%s", watch->since_time);
    /* Like a wrapper, a watch with a command may start before the nodes do. */
    struct request request = {.target = target_text(&target),
                              .until_ms = watch->args->has_command ? boot_ms() + CLIENT_RETRY_MS : 0};
    events_read(client, &request, handle_event, watch, response);
    buffer_free(&target);
}

/* A command runs again, and --initial prints a reset and the new state. Otherwise the watch prints the new history. */
static void restart(struct watch *watch)
{
    watch->initial = cli_option(watch->args, "initial");
    watch->since_time = NULL;
    watch->printed = 0;
    snprintf(watch->since, sizeof watch->since, "%s", watch->initial || watch->args->has_command ? "" : "0");
    if (!watch->initial) return;
    puts(watch->args->json ? "{\"revision\":0,\"more\":false,\"type\":\"reset\"}" : "-  reset");
    fflush(stdout);
}

/* Returns false if the output would silently lack the missed changes. */
static bool repair_gap(struct watch *watch)
{
    bool can_repair = watch->args->has_command || cli_option(watch->args, "initial");
    cli_message(watch->args, "the history since %s%s is no longer available, so some changes were missed; %s",
                *watch->since ? "revision " : "",
                *watch->since || !watch->since_time ? watch->since : watch->since_time,
                can_repair ? "starting again from the current state"
                           : "use --initial to start from the current state");
    if (can_repair) restart(watch);
    watch->history_lost = !can_repair;
    return can_repair;
}

static bool has_valid_options(const struct cli_args *args, uint64_t timeout_ms)
{
    const char *since = cli_option(args, "since");
    bool initial = cli_option(args, "initial"), since_time = cli_option(args, "since-time");
    if (initial && since && *since)
        cli_message(
            args,
            "--since and --initial cannot be combined, because the initial state is always the current one");
    else if (since_time && (initial || since))
        cli_message(args, "--since-time cannot be combined with --since or --initial");
    else if (args->has_command &&
             (since || since_time || initial || cli_option(args, "events") || args->json))
        cli_message(
            args, "--since, --since-time, --initial, --events and --json cannot be combined with a command");
    else if (cli_option(args, "run-timeout") && (!args->has_command || !timeout_ms))
        cli_message(args, "--run-timeout needs a command, and must be greater than 0");
    else
        return true;
    return false;
}

int watch_command(int argc, char **argv)
{
    struct cli_args args;
    struct response response = {0};
    unsigned long events;
    uint64_t timeout_ms;
    int code = EXIT_USAGE;
    if (!cli_read(&args, &usage, argc, argv, &code) || !cli_count(&args, "events", &events) ||
        !cli_duration(&args, "run-timeout", 0, &timeout_ms) || !has_valid_options(&args, timeout_ms))
        return code;
    const char *since = cli_option(&args, "since");
    struct watch watch = {.args = &args,
                          .since_time = cli_option(&args, "since-time"),
                          .initial = cli_option(&args, "initial"),
                          .left = events,
                          .pause_ms = EVENTS_PAUSE_MS};
    snprintf(watch.since, sizeof watch.since, "%s", since ? since : "");
    struct client *client = cli_client(&args);
    if (!client) return EXIT_NO_RESPONSE;
    if (args.has_command)
        trigger_open(&watch.trigger, &args, client, timeout_ms);
    else
        client_set_poll_hook(client, NULL, events_poll_hook, NULL);
    for (bool connected = false;; connected = true) {
        read_once(&watch, client, &response);
        if (watch.done) break;
        if (cli_accept_new_cluster(&args, &response))
            restart(&watch);
        else if (response.status == 410)
            watch.history_lost = true;
        else if (response.status != 200 &&
                 (!connected || response.permanent ||
                  (response.status && response.status < 500 && response.status != 429)))
            break;
        if (watch.history_lost && !repair_gap(&watch)) break;
        client_pause(client, boot_ms() + watch.pause_ms);
        watch.pause_ms = events_next_pause_ms(watch.pause_ms);
    }
    code = watch.done ? EXIT_DONE : watch.history_lost ? EXIT_REJECTED : cli_failed(&args, &response);
    if (args.has_command) trigger_close(&watch.trigger);
    response_free(&response);
    client_close(client);
    return code;
}
