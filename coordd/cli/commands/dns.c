/* coordd dns: serves the members of groups and the leaders of elections over DNS. See ../dns/README.md. */
#include "base/check.h"
#include "coordd/cli/address.h"
#include "coordd/cli/dns/feed.h"
#include "coordd/cli/dns/hosts.h"
#include "coordd/cli/signals.h"
#include "coordd/commands.h"

#include <errno.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define DEFAULT_LISTEN "127.0.0.1:7453"
#define DEFAULT_DOMAIN "coordd.internal"

static const struct usage usage = {
    .name = "dns",
    .operands = "",
    .text = "Serves A, AAAA and SRV records over UDP and TCP, until it is stopped:\n\n"
            "GROUP.group.DOMAIN\tThe members of GROUP that may receive traffic\n"
            "TAG.GROUP.group.DOMAIN\tThe same, among the members that have TAG\n"
            "ELECTION.leader.DOMAIN\tThe address that the leader has published as its value\n\n"
            "While the cluster is unreachable, groups keep their last known members, and queries for leaders "
            "fail. Queries for other domains are refused. SIGHUP is ignored.\n\n"
            "Records have a TTL of 0, and a name may be preceded by any _SERVICE._tcp or _SERVICE._udp. A "
            "leader's value must be HOST or HOST:PORT. Letter case is ignored, and each part of a name can "
            "have 63 bytes. If names collide, web wins over Web, and the group blue.web over the tag blue of "
            "web.\n\nSRV records carry the port and the weight. If the weights differ, they are multiplied "
            "by up to 256, because HAProxy divides them by 256. Its shares are exact for weights up to 255. "
            "The first A or AAAA record is chosen by weight.\n\nA host name appears in SRV records, and as a "
            "CNAME if no member has an IP address. Neither dnsmasq nor HAProxy follows it, and it can hide "
            "the SRV records of a name without _SERVICE._tcp. --resolve-hosts looks up one address of each "
            "family every 10 seconds.\n\nThe copy of the cluster's state is only in memory, and queries "
            "return SERVFAIL until it is loaded. If the cluster becomes unreachable, queries for leaders "
            "fail after at most 3 seconds. If the watched node hangs, groups can be about 7 seconds out of "
            "date, or 25 if there are hundreds.\n\nAbove 1,232 bytes (512 without EDNS), clients must use "
            "TCP. Above 64 KiB, or about 1,300 SRV records, each response has a random part of the members.",
    .options = {{"listen", "HOST:PORT",
                 "Address to listen on, or :PORT for all addresses (default: " DEFAULT_LISTEN ")", true},
                {"domain", "NAME", "Domain to serve (default: " DEFAULT_DOMAIN ")", true},
                {"resolve-hosts", NULL,
                 "Look up the host names of members and leaders, and serve their IP addresses", true},
                {"single-address", NULL,
                 "Return one A or AAAA record, chosen by weight, for clients that sort the addresses",
                 true}}};

enum { SOURCES = 2, SIGNAL_FD = SOURCES, HOSTS_FD, LISTENER_FD, READ_SIZE = 65536 };

/* A feed, as the main process sees it. */
struct source {
    const char *subject;
    void (*follow)(struct dns_feed *feed);
    struct dns_zone *zone;
    pid_t process;
    int pipe;
    struct buffer updates;
};

static bool start_source(struct source *source, struct cli_args *args, struct dns_listener *listener)
{
    int ends[2];
    pid_t parent = getpid();
    if (pipe(ends) || (source->process = fork()) < 0) {
        cli_message(args, "cannot start a process: %s", strerror(errno));
        return false;
    }
    close(ends[source->process ? 1 : 0]);
    source->pipe = ends[0];
    if (source->process) return true;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dns_listener_close(listener);
    struct dns_feed feed = {
        .args = args, .subject = source->subject, .client = cli_client(args), .pipe = ends[1]};
    if (feed.client && getppid() == parent) source->follow(&feed);
    _exit(EXIT_NO_RESPONSE);
}

/* Returns false if the feed has exited. */
static bool read_updates(struct source *source)
{
    struct buffer *updates = &source->updates;
    ssize_t got = read(source->pipe, buffer_reserve(updates, READ_SIZE), READ_SIZE);
    if (got <= 0) return false;
    updates->size += (size_t)got;
    size_t applied = dns_zone_apply(source->zone, buffer_slice(updates));
    CHECK(applied <= updates->size);
    updates->size -= applied;
    if (applied) memmove(updates->data, updates->data + applied, updates->size);
    return true;
}

static int exit_code_of(struct source *source, const struct cli_args *args)
{
    int status = 0;
    waitpid(source->process, &status, 0);
    source->process = 0;
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    cli_message(args, "the process that follows the %s was killed by signal %d", source->subject,
                WTERMSIG(status));
    return EXIT_NO_RESPONSE;
}

static void stop_source(struct source *source)
{
    if (source->process > 0 && kill(source->process, SIGKILL) == 0) waitpid(source->process, NULL, 0);
    dns_zone_free(source->zone);
    buffer_free(&source->updates);
}

static int serve(const struct cli_args *args, struct dns_listener *listener, struct source *sources,
                 const struct dns_responder *responder, struct dns_hosts *hosts)
{
    struct pollfd fds[LISTENER_FD + DNS_LISTENER_FDS];
    struct signalfd_siginfo info;
    for (size_t i = 0; i < SOURCES; i++) fds[i] = (struct pollfd){.fd = sources[i].pipe, .events = POLLIN};
    fds[SIGNAL_FD] = (struct pollfd){.fd = signalfd(-1, signals_block(), SFD_NONBLOCK), .events = POLLIN};
    for (;;) {
        int lookups = responder->hosts ? dns_hosts_prepare(hosts, responder, listener, args) : -1;
        fds[HOSTS_FD] = (struct pollfd){.fd = lookups, .events = POLLIN};
        if (poll(fds, LISTENER_FD + dns_listener_prepare(listener, fds + LISTENER_FD), 1000) < 0) continue;
        if (fds[SIGNAL_FD].revents && read(fds[SIGNAL_FD].fd, &info, sizeof info) == sizeof info &&
            signals_is_termination((int)info.ssi_signo) && info.ssi_signo != SIGHUP)
            return EXIT_DONE;
        for (size_t i = 0; i < SOURCES; i++)
            if (fds[i].revents && !read_updates(&sources[i])) return exit_code_of(&sources[i], args);
        if (fds[HOSTS_FD].revents) dns_hosts_read(hosts);
        dns_listener_serve(listener, fds + LISTENER_FD, boot_ms());
    }
}

static bool parse_domain(struct dns_name *name, const char *text)
{
    struct address address;
    return address_parse(&address, slice_text(text)) && !address.ip_size && !address.port &&
           dns_name_parse(name, text) && name->size <= DNS_DOMAIN_MAX;
}

int dns_command(int argc, char **argv)
{
    struct cli_args args;
    struct dns_responder responder = {.random = boot_ms()};
    struct dns_hosts hosts = {0};
    char error[256];
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    const char *address = cli_option(&args, "listen"), *domain = cli_option(&args, "domain");
    responder.single_address = cli_option(&args, "single-address");
    if (cli_option(&args, "resolve-hosts")) responder.hosts = &hosts.zone;
    if (!address) address = DEFAULT_LISTEN;
    if (!domain) domain = DEFAULT_DOMAIN;
    if (!parse_domain(&responder.domain, domain)) {
        cli_message(&args, "--domain must be a DNS name of fewer than %d bytes, such as " DEFAULT_DOMAIN,
                    DNS_DOMAIN_MAX);
        return EXIT_USAGE;
    }
    struct client *client = cli_client(&args); /* reads credentials from a pipe once, for both feeds */
    if (!client) return EXIT_NO_RESPONSE;
    client_close(client);
    struct dns_listener *listener = dns_listener_open(address, &responder, error, sizeof error);
    if (!listener) {
        cli_message(&args, "cannot use --listen %s: %s", address, error);
        return EXIT_USAGE;
    }
    signals_block();
    cli_message(&args, "serving %s on %s", domain, address);
    struct source sources[SOURCES] = {
        {.subject = "groups", .follow = dns_feed_groups, .zone = &responder.groups},
        {.subject = "leaders", .follow = dns_feed_leaders, .zone = &responder.leaders}};
    bool started = start_source(&sources[0], &args, listener) && start_source(&sources[1], &args, listener);
    code = started ? serve(&args, listener, sources, &responder, &hosts) : EXIT_NO_RESPONSE;
    for (size_t i = 0; i < SOURCES; i++) stop_source(&sources[i]);
    dns_hosts_free(&hosts);
    dns_listener_close(listener);
    return code;
}
