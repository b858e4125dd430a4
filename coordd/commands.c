#include "coordd/commands.h"

#include "storage/pages/lmdb_version.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

const struct subcommand commands[] = {
    {"sandbox", "", "Run a throw-away node whose clock tests can control", sandbox_command},
    {"lock", "NAME -- COMMAND", "Run a command while holding a lock", lock_command},
    {"elect", "NAME -- COMMAND", "Run a command while this client is the elected leader", elect_command},
    {"once", "NAME -- COMMAND", "Run a command on only one of several hosts", once_command},
    {"work", "QUEUE... -- COMMAND", "Run a command for each task in a queue", work_command},
    {"member", "GROUP ID -- COMMAND", "Keep a service registered as a member of a group", member_command},
    {"dns", "", "Serve group members and election leaders over DNS", dns_command},
    {"get", "KEY", "Print the value of a key", get_command},
    {"put", "KEY [VALUE]", "Set a key to VALUE or to standard input", put_command},
    {"delete", "KEY", "Delete a key", delete_command},
    {"list", "[PREFIX]", "List keys", list_command},
    {"export", "[PREFIX]", "Print keys and their values as JSON Lines", export_command},
    {"import", "[FILE]", "Write the keys of an export", import_command},
    {"apply", "FILE", "Declare queues, schedules, groups, quotas and policies", apply_command},
    {"import-zookeeper", "HOST:PORT", "Copy the znodes of a running ZooKeeper", import_zookeeper_command},
    {"watch", "[PREFIX [-- COMMAND]]", "Print changes as they happen, or run a command after them",
     watch_command},
    {"locks", "[PREFIX]", "List the locks that are held or have waiters", locks_command},
    {"elections", "[PREFIX]", "List elections and their leaders", elections_command},
    {"queues", "[PREFIX]", "List task queues", queues_command},
    {"groups", "[PREFIX]", "List groups and count their members", groups_command},
    {"du", "[PATH]", "Show which objects use the storage", du_command},
    {"call", "OPERATION [NAME]...", "Call any API operation, or list the operations", call_command},
    {"status", "", "Show the nodes of the cluster", status_command},
    {"doctor", "", "List the problems of the cluster, and what to do about them", doctor_command},
    {"events", "", "List cluster events and the audit trail", events_command},
    {"top", "", "Show a live overview of the cluster", top_command},
    {"health", "", "Check whether a node is ready to serve requests", health_command},
    {"backup", "FILE", "Download a backup of a running cluster", backup_command},
    {"restore", "FILE", "Create a new cluster from a backup", restore_command},
    {"convert", "BACKUP OUTPUT", "Write a backup in the format of another system", convert_command},
    {"recover", "", "Rebuild a cluster from one node after permanently losing the quorum", recover_command},
    {0}};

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
    return command->run(argc, argv);
}
