#include "coordd/cli/wording.h"

#include "base/units.h"
#include "coord/outcome.h"

#include <stdio.h>
#include <stdlib.h>

#define LATER "; try again later"
#define MAJORITY "; check that a majority of the nodes are running and connected"

/* An error without a specific detail gets its title and the general advice of coord/outcome_advice.h. This
 * table replaces the advice that refers to HTTP, or to a step that the command takes by itself. */
static const struct {
    enum outcome outcome;
    const char *advice;
} replaced_advice[] = {
    {OUTCOME_LOCK_HELD, ""},
    {OUTCOME_ELECTION_HELD, ""},
    {OUTCOME_ONCE_HELD, ""},
    {OUTCOME_ALREADY_DONE, ""},
    {OUTCOME_STALE_TOKEN, ""},
    {OUTCOME_NOT_LEADER, ""},
    {OUTCOME_LEASE_OVER, ""},
    {OUTCOME_CLAIM_LOST, ""},
    {OUTCOME_GROUP_NOT_FOUND, ""},
    {OUTCOME_MEMBER_GONE, ""},
    {OUTCOME_MEMBER_UNKNOWN, ""},
    {OUTCOME_KEY_NOT_FOUND, ""},
    {OUTCOME_PRECONDITION_FAILED, ""},
    {OUTCOME_REVISION_GONE, "; use a more recent revision"},
    {OUTCOME_GUARDED, "; pass the token of the guard's lock or election with --fence"},
    {OUTCOME_RATE_LIMITED, LATER},
    {OUTCOME_BREAKER_OPEN, "; do not call the service now"},
    {OUTCOME_OVERLOADED, LATER},
    {OUTCOME_TOO_MANY_REQUESTS, LATER},
    {OUTCOME_RETRY_IN_FLIGHT, LATER},
    {OUTCOME_RETRY_FULL, LATER},
    {OUTCOME_NO_LEADER, MAJORITY},
    {OUTCOME_NO_QUORUM, MAJORITY},
    {OUTCOME_SESSION_OVER, ""},
    {OUTCOME_SHUTTING_DOWN, ""},
    {OUTCOME_STARTING, ""},
    {OUTCOME_NODE_UNAVAILABLE, ""},
    {OUTCOME_MIN_REVISION_AHEAD, ""},
    {OUTCOME_OUTCOME_UNKNOWN, "; the write may have been applied, so check before you repeat it"},
    {OUTCOME_UNAUTHENTICATED, ""},
    {OUTCOME_BAD_PATH, ""},
    {OUTCOME_ROUTE_NOT_FOUND, ""},
    {OUTCOME_METHOD_NOT_ALLOWED, ""},
    {OUTCOME_HEADERS_TOO_LARGE, "; use shorter arguments"},
};

void wording_detail(const struct response *response, char *detail, size_t detail_size)
{
    const char *text = response_string(response, "detail"), *title = response_string(response, "title");
    const struct outcome_facts *facts = outcome_by_code(response_string(response, "code"));
    bool general = facts && strncmp(text, title, strlen(title)) == 0 && text[strlen(title)] == ';';
    for (size_t i = 0; general && i < sizeof replaced_advice / sizeof *replaced_advice; i++) {
        if (replaced_advice[i].outcome != facts->outcome) continue;
        snprintf(detail, detail_size, "%s%s", title, replaced_advice[i].advice);
        return;
    }
    snprintf(detail, detail_size, "%s", text);
    /* response_hint explains how a command gets its token. */
    char *header = response->status == 401 ? strstr(detail, "; send the header ") : NULL;
    if (header) *header = 0;
    /* The user of a command does not choose its routes. */
    bool no_route =
        facts && (facts->outcome == OUTCOME_ROUTE_NOT_FOUND || facts->outcome == OUTCOME_METHOD_NOT_ALLOWED);
    if (no_route) detail[strcspn(detail, ";")] = 0;
}

static bool has_option(const struct usage *usage, const char *name)
{
    for (const struct option *option = usage->options; option->name; option++)
        if (strcmp(option->name, name) == 0) return true;
    return false;
}

/* If the message starts with the invalid parameter, and that came from an option, it appends the option
 * instead. Returns the rest of the message. */
static const char *add_invalid_option(const struct cli_args *args, const struct response *response,
                                      struct buffer *out)
{
    char name[64];
    snprintf(name, sizeof name, "%s", response_string(response, "field"));
    size_t size = strlen(name);
    if (strncmp(response->reason, name, size) != 0) return response->reason;
    for (char *at = name; *at; at++)
        if (*at == '_') *at = '-';
    if (!cli_option(args, name)) return response->reason;
    buffer_printf(out, "--%s", name);
    return response->reason + size;
}

/* Appends a range such as " must be from 500 ms to 86400000 ms" in the units that an option accepts. Returns the rest
 * of the text. */
static const char *add_duration_range(const char *text, struct buffer *out)
{
    char min[20], max[20];
    int size = 0;
    if (sscanf(text, " must be from %19[0-9] ms to %19[0-9] ms%n", min, max, &size) != 2 || !size)
        return text;
    buffer_printf(out, " must be from %s to %s", units_duration(strtoull(min, NULL, 10)).text,
                  units_duration(strtoull(max, NULL, 10)).text);
    return text + size;
}

/* These apply only to a command that has the option. */
static const struct phrase {
    const char *option, *in_api, *in_command;
} phrases[] = {
    {"on-conflict", "on_conflict=takeover", "--on-conflict takeover"},
    {"mode", "mode=semaphore", "--mode semaphore"},
    {"initial", "initial=true", "--initial"},
    {"if-match", "if_match", "--if-match"},
    {"if-none-match", "if_none_match", "--if-none-match"},
    {"if-exists", "if_exists", "--if-exists"},
    {"fence", "Coord-Fence", "--fence"},
    {"fence", ", with the name percent-encoded once", ""}, /* cli_fence does the encoding */
};

static const struct phrase *phrase_at(const struct usage *usage, const char *text)
{
    for (size_t i = 0; i < sizeof phrases / sizeof *phrases; i++)
        if (strncmp(text, phrases[i].in_api, strlen(phrases[i].in_api)) == 0 &&
            has_option(usage, phrases[i].option))
            return &phrases[i];
    return NULL;
}

/* Other errors, such as 403, quote a key or a name, which must stay as the user wrote it. */
static bool can_name_parameters(const struct response *response)
{
    long status = response->status;
    return status == 400 || status == 410 || status == 422 || status == 423;
}

void wording_with_options(const struct cli_args *args, const struct response *response, struct buffer *out)
{
    if (!can_name_parameters(response)) {
        buffer_add_text(out, response->reason);
        return;
    }
    for (const char *at = add_duration_range(add_invalid_option(args, response, out), out); *at;) {
        const struct phrase *phrase = phrase_at(args->usage, at);
        if (phrase) {
            buffer_add_text(out, phrase->in_command);
            at += strlen(phrase->in_api);
        } else {
            buffer_add_byte(out, (uint8_t)*at++);
        }
    }
}
