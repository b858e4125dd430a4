/* The subcommands other than `serve`. Each takes the arguments after its name and returns the exit code: 0
 * for success, 1 for a failure and 2 for a usage error. On failure it prints a line on standard error that
 * says what to do. The commands in client/ have additional exit codes (client/cli_args.h). */
#ifndef COORDD_COMMANDS_H
#define COORDD_COMMANDS_H

#include <stdio.h>

struct subcommand {
    const char *name, *operands, *help;
    int (*run)(int argc, char **argv); /* NULL for serve and version, which main.c runs */
    const char *purpose;               /* the heading in the help */
};

/* The table ends with an entry whose name is NULL. */
extern const struct subcommand commands[];

/* Returns NULL if no command has this name. */
const struct subcommand *command_find(const char *name);
/* Prints the command's line of the help. */
void command_describe(FILE *out, const struct subcommand *command);
/* Prints all commands, grouped by purpose. Returns the exit code, which is 0 only for standard output. */
int commands_usage(FILE *out);
/* Runs a command and returns its exit code. */
int command_run(const struct subcommand *command, int argc, char **argv);

int sandbox_command(int argc, char **argv); /* sandbox/command.c */
int lock_command(int argc, char **argv); /* client/commands/lock.c; most commands have a file of their name */
int elect_command(int argc, char **argv);
int once_command(int argc, char **argv);
int work_command(int argc, char **argv);
int member_command(int argc, char **argv);
int get_command(int argc, char **argv); /* client/commands/keys.c */
int put_command(int argc, char **argv);
int delete_command(int argc, char **argv);
int list_command(int argc, char **argv);
int export_command(int argc, char **argv);
int apply_command(int argc, char **argv);
int import_command(int argc, char **argv);
int import_zookeeper_command(int argc, char **argv);
int dns_command(int argc, char **argv);
int watch_command(int argc, char **argv);
int locks_command(int argc, char **argv); /* client/commands/lists.c */
int elections_command(int argc, char **argv);
int queues_command(int argc, char **argv);
int groups_command(int argc, char **argv);
int tasks_command(int argc, char **argv); /* client/commands/paged_lists.c */
int members_command(int argc, char **argv);
int schedules_command(int argc, char **argv);
int enqueue_command(int argc, char **argv);
int leader_command(int argc, char **argv);
int du_command(int argc, char **argv);
int call_command(int argc, char **argv);
int init_command(int argc, char **argv);
int status_command(int argc, char **argv);
int doctor_command(int argc, char **argv);
int events_command(int argc, char **argv); /* client/commands/journal.c */
int top_command(int argc, char **argv);
int health_command(int argc, char **argv);
int backup_command(int argc, char **argv);
int restore_command(int argc, char **argv); /* offline/restore.c */
int convert_command(int argc, char **argv); /* offline/convert.c */
int recover_command(int argc, char **argv); /* offline/recover.c */

#endif
