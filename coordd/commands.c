#include "coordd/commands.h"

#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/guess.h"
#include "storage/pages/lmdb_version.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char nodes[] = "Running a node";
static const char locks[] = "Locks and elections";
static const char queues[] = "Task queues";
static const char groups[] = "Groups and service discovery";
static const char keys[] = "Keys";
static const char objects[] = "Any object";
static const char monitoring[] = "Monitoring";
static const char backups[] = "Backup and migration";

const struct subcommand commands[] = {
    {"serve", "", "Run a node", NULL, nodes},
    {"init", "", "Create a cluster from running nodes that have no data", init_command, nodes},
    {"sandbox", "", "Run a throw-away node whose clock tests can control", sandbox_command, nodes},
    {"version", "", "Print the version", NULL, nodes},
    {"lock", "NAME -- COMMAND", "Run a command while holding a lock", lock_command, locks},
    {"locks", "[PREFIX]", "List the locks that are held or have waiters", locks_command, locks},
    {"once", "NAME -- COMMAND", "Run a command on only one of several hosts", once_command, locks},
    {"elect", "NAME -- COMMAND", "Run a command while this client is the elected leader", elect_command,
     locks},
    {"leader", "NAME", "Print the value of an election's leader", leader_command, locks},
    {"elections", "[PREFIX]", "List elections and their leaders", elections_command, locks},
    {"enqueue", "QUEUE [PAYLOAD]", "Add a task to a queue", enqueue_command, queues},
    {"work", "QUEUE... -- COMMAND", "Run a command for each task in a queue", work_command, queues},
    {"tasks", "QUEUE", "List the tasks of a queue", tasks_command, queues},
    {"queues", "[PREFIX]", "List task queues", queues_command, queues},
    {"schedules", "[PREFIX]", "List schedules and their next times", schedules_command, queues},
    {"member", "GROUP ID -- COMMAND", "Keep a service registered as a member of a group", member_command,
     groups},
    {"members", "GROUP", "List the members of a group", members_command, groups},
    {"groups", "[PREFIX]", "List groups and count their members", groups_command, groups},
    {"dns", "", "Serve group members and election leaders over DNS", dns_command, groups},
    {"get", "KEY", "Print the value of a key", get_command, keys},
    {"put", "KEY [VALUE]", "Set a key to VALUE or to standard input", put_command, keys},
    {"delete", "KEY", "Delete a key", delete_command, keys},
    {"list", "[PREFIX]", "List keys", list_command, keys},
    {"export", "[PREFIX]", "Print keys and their values as JSON Lines", export_command, keys},
    {"import", "[FILE]", "Write the keys of an export", import_command, keys},
    {"apply", "FILE", "Declare queues, schedules, groups, quotas and policies", apply_command, objects},
    {"watch", "[PREFIX [-- COMMAND]]", "Print changes as they happen, or run a command after them",
     watch_command, objects},
    {"call", "OPERATION [NAME]...", "Call any API operation, or list the operations", call_command, objects},
    {"status", "", "Show the nodes of the cluster", status_command, monitoring},
    {"health", "", "Check whether a node is ready to serve requests", health_command, monitoring},
    {"doctor", "", "List the problems of the cluster, and what to do about them", doctor_command, monitoring},
    {"top", "", "Show a live overview of the cluster", top_command, monitoring},
    {"events", "", "List cluster events and the audit trail", events_command, monitoring},
    {"du", "[PATH]", "Show which objects use the storage", du_command, monitoring},
    {"backup", "FILE", "Download a backup of a running cluster", backup_command, backups},
    {"restore", "FILE", "Create a new cluster from a backup", restore_command, backups},
    {"recover", "", "Rebuild a cluster from one node after permanently losing the quorum", recover_command,
     backups},
    {"convert", "BACKUP OUTPUT", "Write a backup in the format of another system", convert_command, backups},
    {"import-zookeeper", "HOST:PORT", "Copy the znodes of a running ZooKeeper", import_zookeeper_command,
     backups},
    {0}};

const struct subcommand *command_find(const char *name)
{
    for (const struct subcommand *command = commands; command->name; command++)
        if (strcmp(name, command->name) == 0) return command;
    return NULL;
}

void command_describe(FILE *out, const struct subcommand *command)
{
    char call[64];
    snprintf(call, sizeof call, "%s %s", command->name, command->operands);
    fprintf(out, "  %-28s %s\n", call, command->help);
}

int commands_usage(FILE *out)
{
    fputs("usage: coordd COMMAND [ARGUMENT]...\n\n"
          "Run `coordd COMMAND --help` for the details of a command.\n"
          "`coordd NOUN VERB` calls an API operation, e.g. `coordd queue pause mail`.\n",
          out);
    for (const struct subcommand *command = commands; command->name; command++) {
        if (command == commands || command->purpose != command[-1].purpose)
            fprintf(out, "\n%s:\n", command->purpose);
        command_describe(out, command);
    }
    return out == stdout ? EXIT_DONE : EXIT_USAGE;
}

static void exit_on_signal(int number)
{
    _exit(128 + number);
}

/* The kernel does not deliver a signal with the default action to process 1, such as a container's entry point.
 * These handlers replace that action. They do not affect a command that blocks the signals to read them itself. */
static void handle_termination_signals(void)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler == SIG_DFL)
            sigaction(numbers[i], &(struct sigaction){.sa_handler = exit_on_signal}, NULL);
    }
}

static bool opens_data(const struct subcommand *command, int argc, char **argv)
{
    bool help = argc == 1 && strcmp(argv[0], "--help") == 0;
    return !help && (command->run == restore_command || command->run == recover_command ||
                     command->run == convert_command);
}

int command_run(const struct subcommand *command, int argc, char **argv)
{
    char error[256];
    if (opens_data(command, argc, argv) && !lmdb_version_check(error, sizeof error)) {
        fprintf(stderr, "coordd %s: %s\n", command->name, error);
        return 1;
    }
    if (getpid() == 1) handle_termination_signals();
    /* A wrapper may overwrite argv, so the operation has to be found first. */
    const char *shadowed = guess_shadowed_operation(command->name, argc, argv);
    int code = command->run(argc, argv);
    if (shadowed && code == EXIT_FAILED)
        fprintf(stderr, "For the API operation, run `coordd call %s`.\n", shadowed);
    return code;
}
