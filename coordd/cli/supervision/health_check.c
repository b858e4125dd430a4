#include "coordd/cli/supervision/health_check.h"

#include "base/check.h"
#include "base/failure.h"
#include "coord/codec/time_text.h"
#include "coordd/cli/address.h"
#include "coordd/cli/http/probe.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/output.h"
#include "coordd/cli/supervision/tree.h"
#include "coordd/cli/text.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

struct check_report {
    char cause[CHECK_FAILURE_SIZE];
    char output[CHECK_FAILURE_SIZE]; /* the start of the command's standard output */
};

static bool is_http_url(const char *url)
{
    if (strncasecmp(url, "http://", 7) != 0 && strncasecmp(url, "https://", 8) != 0) return false;
    return strcspn(strstr(url, "//") + 2, ":/?#") > 0 && !strpbrk(url, " \t\r\n");
}

static bool are_headers(struct slice lines)
{
    do {
        struct slice value = slice_take_until(&lines, '\n'), name = slice_take_until(&value, ':');
        if (!name.size || !text_trim(value).size || memchr(value.data, '\r', value.size)) return false;
        for (size_t i = 0; i < name.size; i++)
            if (!isgraph(name.data[i])) return false;
    } while (lines.size);
    return true;
}

static bool has_valid_http_options(const struct cli_args *args, const char *url)
{
    const char *headers = cli_option(args, "check-header"), *name = cli_option(args, "check-tls-name");
    struct address address;
    if (headers && !url)
        cli_message(args, "--check-header needs --check-http");
    else if (headers && !are_headers(slice_text(headers)))
        cli_message(args, "--check-header must have a name and a value, such as 'Host: shop.example.com'");
    else if (name && (!url || strncasecmp(url, "https:", 6) != 0))
        cli_message(args, "--check-tls-name needs --check-http with an https:// URL");
    else if (name && (!address_parse(&address, slice_text(name)) || address.port))
        cli_message(args, "--check-tls-name must be a host name without a port, such as shop.example.com");
    else
        return true;
    return false;
}

bool health_check_configure(struct health_check *check, const struct cli_args *args)
{
    const char *command = cli_option(args, "check"), *url = cli_option(args, "check-http"),
               *tcp = cli_option(args, "check-tcp"), *timeout = cli_option(args, "check-timeout");
    struct address address;
    *check = (struct health_check){.enabled = command || url || tcp};
    if (check->enabled) snprintf(check->failure, sizeof check->failure, "the check has not run yet");
    if (!cli_duration(args, "check-timeout", 0, &check->timeout_ms) ||
        !cli_duration(args, "check-start-period", 0, &check->start_period_ms))
        return false;
    if (command && !command[strspn(command, " \t\r\n")])
        cli_message(
            args, "--check is empty; give it a shell command that exits with 0 when the service is healthy");
    else if (url && !is_http_url(url))
        cli_message(args, "--check-http must be a URL, such as http://127.0.0.1:8080/health");
    else if (tcp && !(address_parse(&address, slice_text(tcp)) && address.port))
        cli_message(args, "--check-tcp must be HOST:PORT, such as 127.0.0.1:5432 or [::1]:5432");
    else if (timeout && !check->enabled)
        cli_message(args, "--check-timeout needs --check, --check-http or --check-tcp");
    else if (timeout && !check->timeout_ms)
        cli_message(args, "--check-timeout must be greater than 0");
    else if (cli_option(args, "check-output") && !command && !url)
        cli_message(args, "--check-output needs --check or --check-http");
    else if (check->start_period_ms && !check->enabled)
        cli_message(args, "--check-start-period needs --check, --check-http or --check-tcp");
    else
        return has_valid_http_options(args, url);
    return false;
}

/* --- in the process of a run --- */

static void keep_output(void *context, struct slice chunk)
{
    struct check_report *report = context;
    size_t used = strlen(report->output);
    snprintf(report->output + used, sizeof report->output - used, "%.*s", SLICE_ARGS(chunk));
}

/* Returns the wait status. Only a failure shows the output, and the wait for its end must not become a timeout. */
static int await_shell(const struct health_check *check, pid_t shell, int output)
{
    struct signalfd_siginfo info;
    struct pollfd fds[2] = {{.fd = output, .events = POLLIN},
                            {.fd = signalfd(-1, signals_block(), SFD_NONBLOCK), .events = POLLIN}};
    int status = 0;
    fcntl(output, F_SETFL, O_NONBLOCK);
    while (waitpid(shell, &status, WNOHANG) == 0) {
        poll(fds, 2, -1);
        output_read(&fds[0].fd, 0, keep_output, check->report);
        while (read(fds[1].fd, &info, sizeof info) > 0) continue;
    }
    uint64_t until_ms = lesser(boot_ms() + OUTPUT_END_MS, check->started_ms + check->limit_ms / 4 * 3);
    if (status) output_read(&fds[0].fd, until_ms, keep_output, check->report);
    return status;
}

static _Noreturn void exec_shell(struct cli_args *args, const char *command)
{
    signals_restore();
    cli_export(args);
    execl("/bin/sh", "sh", "-c", command, (char *)NULL);
    _exit(EXIT_NOT_FOUND);
}

static bool run_shell(const struct health_check *check, struct cli_args *args, const char *command)
{
    struct check_report *report = check->report;
    if (!cli_option(args, "check-output")) exec_shell(args, command);
    int ends[2];
    pid_t shell = pipe2(ends, O_CLOEXEC) ? -1 : fork();
    if (shell < 0) return FAILURE(report->cause, sizeof report->cause, "%s", strerror(errno));
    if (shell == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dup2(ends[1], STDOUT_FILENO);
        exec_shell(args, command);
    }
    close(ends[1]);
    int status = await_shell(check, shell, ends[0]);
    if (status) signals_describe_status(status, report->cause, sizeof report->cause);
    return !status;
}

/* The run has its own process group, so that everything that it has started can be killed. */
static _Noreturn void run_checks(const struct health_check *check, struct cli_args *args)
{
    const char *command = cli_option(args, "check"), *tcp = cli_option(args, "check-tcp");
    struct check_report *report = check->report;
    /* A redirect that hangs must not use up the time limit. */
    struct http_probe http = {.url = cli_option(args, "check-http"),
                              .headers = cli_option(args, "check-header"),
                              .tls_name = cli_option(args, "check-tls-name"),
                              .reports_body = cli_option(args, "check-output") != NULL,
                              .follow_until_ms = check->started_ms + check->limit_ms / 4 * (command ? 2 : 3)};
    int null = open("/dev/null", O_RDWR);
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(null, STDIN_FILENO);
    dup2(null, STDOUT_FILENO);
    for (int file = STDERR_FILENO + 1; file < FD_SETSIZE; file++) close(file); /* connections to the nodes */
    bool passed = (!tcp || probe_tcp(tcp, report->cause, sizeof report->cause)) &&
                  (!http.url || probe_http(&http, report->cause, sizeof report->cause)) &&
                  (!command || run_shell(check, args, command));
    _exit(passed ? EXIT_DONE : EXIT_FAILED);
}

/* --- in the supervisor --- */

static void describe_failure(struct health_check *check, const char *cause)
{
    struct buffer text = {0}, line = {0};
    struct slice output = text_trim(slice_text(check->report->output));
    buffer_printf(&text, "%s%s%.*s", cause, output.size ? ": " : "", SLICE_ARGS(output));
    text.size = lesser(text.size, sizeof check->failure - 1);
    for (size_t i = 0; i < text.size; i++)
        if (isspace(text.data[i])) text.data[i] = ' ';
    text_add_printable(&line, text_trim(buffer_slice(&text)));
    snprintf(check->failure, sizeof check->failure, "%.*s", SLICE_ARGS(buffer_slice(&line)));
    buffer_free(&text);
    buffer_free(&line);
}

static void record_result(struct health_check *check, const char *failure)
{
    *check->failure = 0;
    if (*failure) describe_failure(check, failure);
    check->failures = *failure ? check->failures + 1 : 0;
    check->checked_ms = check->started_ms;
    check->has_passed |= !*failure;
    check->unreported = true;
}

void health_check_start(struct health_check *check, struct cli_args *args, uint64_t default_timeout_ms)
{
    if (!check->enabled || check->process) return;
    if (!check->report)
        check->report =
            mmap(NULL, sizeof *check->report, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(check->report != MAP_FAILED);
    *check->report = (struct check_report){0};
    check->started_ms = boot_ms();
    check->limit_ms = check->timeout_ms ? check->timeout_ms : default_timeout_ms;
    pid_t process = fork();
    if (process == 0) run_checks(check, args);
    if (process < 0) {
        record_result(check, strerror(errno));
        return;
    }
    setpgid(process, process); /* the child may not have run yet */
    check->process = process;
}

static void kill_process_group(struct health_check *check)
{
    CHECK(check->process > 1);
    kill(-check->process, SIGKILL);
    check->process = 0;
}

void health_check_exited(struct health_check *check, int status)
{
    kill_process_group(check); /* or background processes would pile up */
    char *cause = check->report->cause;
    if (status && !*cause) signals_describe_status(status, cause, sizeof check->report->cause);
    record_result(check, status ? cause : "");
}

void health_check_cancel(struct health_check *check)
{
    if (!check->process) return;
    kill(-check->process, SIGSTOP);       /* or its shell could report that its child was killed */
    tree_signal(check->process, SIGKILL); /* programs such as timeout leave the process group */
    kill_process_group(check);
}

uint64_t health_check_enforce_timeout(struct health_check *check)
{
    char failure[96];
    if (!check->process) return UINT64_MAX;
    if (boot_ms() - check->started_ms < check->limit_ms) return check->started_ms + check->limit_ms;
    health_check_cancel(check);
    snprintf(failure, sizeof failure, "it did not finish within %llums (--check-timeout)",
             (unsigned long long)check->limit_ms);
    record_result(check, failure);
    return UINT64_MAX;
}
