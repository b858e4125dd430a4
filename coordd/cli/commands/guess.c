#include "coordd/cli/commands/guess.h"

#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/describe.h"
#include "coordd/cli/help.h"
#include "coordd/commands.h"
#include "coordd/config/config_check.h"

enum { NAME_SIZE = 128, FAR = 100 };

/* --- operations --- */

/* `verb` is NULL if `noun` is the whole name. */
static const struct operation *find_operation(const char *noun, const char *verb)
{
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "%s%s%s", noun, verb ? "." : "", verb ? verb : "");
    for (char *at = name; *at; at++)
        if (*at == '-') *at = '_';
    const struct operation *operation = operation_by_name(slice_text(name));
    return operation && operation->path ? operation : NULL;
}

struct words {
    char noun[NAME_SIZE];
    const char *verb; /* "" if there is none */
};

static struct words split_name(const char *name)
{
    size_t size = strcspn(name, ".");
    struct words words = {.verb = name + size + (name[size] == '.')};
    snprintf(words.noun, sizeof words.noun, "%.*s", (int)size, name);
    return words;
}

/* Returns the public operation with this index, or NULL after the last one. */
static const struct operation *operation_at(size_t index)
{
    for (size_t p = 0; primitives[p]; p++)
        for (size_t i = 0; i < primitives[p]->operation_count; i++)
            if (primitives[p]->operations[i].path && index-- == 0) return &primitives[p]->operations[i];
    return NULL;
}

static bool is_noun(const char *word)
{
    const struct operation *operation;
    for (size_t i = 0; (operation = operation_at(i)); i++)
        if (strcmp(split_name(operation->name).noun, word) == 0) return true;
    return false;
}

/* --- similarity --- */

/* The words of other tools. They are only suggested, and never run. */
static const struct {
    const char *guess, *name;
} synonyms[] = {{"set", "put"},        {"create", "put"},      {"ls", "list"},         {"keys", "list"},
                {"rm", "delete"},      {"remove", "delete"},   {"show", "get"},        {"add", "enqueue"},
                {"push", "enqueue"},   {"send", "enqueue"},    {"submit", "enqueue"},  {"dequeue", "claim"},
                {"consume", "work"},   {"jobs", "tasks"},      {"task", "queue"},      {"job", "queue"},
                {"cron", "schedules"}, {"unlock", "release"},  {"register", "member"}, {"services", "groups"},
                {"nodes", "status"},   {"snapshot", "backup"}, {"start", "serve"}};

/* Returns FAR unless the guess resembles the name. */
static size_t distance(const char *guess, const char *name)
{
    for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++)
        if (strcmp(guess, synonyms[i].guess) == 0 && strcmp(name, synonyms[i].name) == 0) return 0;
    size_t size = strlen(guess), edits = check_distance(guess, name);
    if (!size || !*name) return FAR;
    if (edits && size >= 3 && strstr(name, guess)) return 1;
    return edits <= (size >= 4 && *guess == *name ? 2U : 1U) ? edits : FAR;
}

/* The guess may be NOUN VERB, VERB NOUN, or one of the two. Two similar words rank before a single one. */
static size_t operation_distance(const struct words *guess, const struct operation *operation)
{
    struct words name = split_name(operation->name);
    size_t as_noun = distance(guess->noun, name.noun), as_verb = distance(guess->noun, name.verb);
    size_t both =
        lesser(as_noun + distance(guess->verb, name.verb), as_verb + distance(guess->verb, name.noun));
    return lesser(both, FAR / 2 + lesser(as_noun, as_verb));
}

/* --- suggestions --- */

static void suggest_commands(const char *word)
{
    size_t best = FAR;
    for (const struct subcommand *command = commands; command->name; command++)
        best = lesser(best, distance(word, command->name));
    if (best == FAR) return;
    fputs("\nSimilar commands:\n", stderr);
    for (const struct subcommand *command = commands; command->name; command++)
        if (distance(word, command->name) == best) command_describe(stderr, command);
}

/* Prints an operation as the user has to type it. */
static void show_operation(FILE *out, const struct operation *operation)
{
    struct words name = split_name(operation->name);
    struct buffer line = {0};
    if (command_find(name.noun) || !*name.verb)
        buffer_printf(&line, "call %s", operation->name);
    else
        buffer_printf(&line, "%s %s", name.noun, name.verb);
    describe_names(operation, &line);
    help_row(out, target_text(&line), operation->about ? operation->about : "");
    buffer_free(&line);
}

static void suggest_operations(const struct words *guess)
{
    const struct operation *operation;
    size_t best = FAR;
    for (size_t i = 0; (operation = operation_at(i)); i++)
        best = lesser(best, operation_distance(guess, operation));
    if (best == FAR) return;
    fputs("\nSimilar operations:\n", stderr);
    for (size_t i = 0; (operation = operation_at(i)); i++)
        if (operation_distance(guess, operation) == best) show_operation(stderr, operation);
}

static int report_unknown(const char *first, const char *second)
{
    struct words guess = split_name(first);
    struct buffer quoted = {0};
    if (!*guess.verb) guess.verb = second;
    table_add_text(&quoted, first);
    if (is_noun(first)) {
        buffer_add_byte(&quoted, ' ');
        table_add_text(&quoted, second);
    }
    fprintf(stderr, "coordd: unknown command '%s'\n", target_text(&quoted));
    buffer_free(&quoted);
    if (*first == '-') fputs("Write options after the command.\n", stderr);
    suggest_commands(guess.noun);
    suggest_operations(&guess);
    fputs("\nRun `coordd help` for all commands, and `coordd call` for all operations.\n", stderr);
    return EXIT_USAGE;
}

static int list_verbs(const char *noun, bool is_help)
{
    FILE *out = is_help ? stdout : stderr;
    const struct operation *operation;
    fprintf(out, "usage: coordd %s VERB [NAME]... [ARGUMENT=VALUE]... [OPTION]...\n\n", noun);
    for (size_t i = 0; (operation = operation_at(i)); i++)
        if (strcmp(split_name(operation->name).noun, noun) == 0) show_operation(out, operation);
    return is_help ? EXIT_DONE : EXIT_USAGE;
}

int guess_command(int argc, char **argv)
{
    const char *second = argc > 1 ? argv[1] : "";
    const struct operation *operation = find_operation(argv[0], second);
    int last_word = operation ? 1 : 0;
    if (!operation) operation = find_operation(argv[0], NULL);
    if (operation) {
        argv[last_word] = (char *)operation->name;
        return command_run(command_find("call"), argc - last_word, argv + last_word);
    }
    if (is_noun(argv[0]) && (!*second || *second == '-'))
        return list_verbs(argv[0], strcmp(second, "--help") == 0);
    return report_unknown(argv[0], second);
}

const char *guess_shadowed_operation(const char *command, int argc, char **argv)
{
    for (int i = 0; i < argc; i++)
        if (strcmp(argv[i], "--") == 0) return NULL;
    const struct operation *operation = argc ? find_operation(command, argv[0]) : NULL;
    return operation ? operation->name : NULL;
}
