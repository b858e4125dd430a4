/* Reads keys at the revision or time that the option --at selects. */
#ifndef COORDD_CLI_KEY_PAGES_H
#define COORDD_CLI_KEY_PAGES_H

#include "coordd/cli/cli_args.h"

#define CLI_AT_OPTIONS                                                                                       \
    {"at", "REVISION-OR-TIME",                                                                               \
     "Read the state at this revision, or at a time such as 2026-12-24T08:00:00Z (default: the current "     \
     "state)",                                                                                               \
     true},                                                                                                  \
    {                                                                                                        \
        "at-time", "TIME", "Like --at, but a number is always a Unix time", false                            \
    }

/* Like client_send, but adds the option --at to the request if it is set. */
bool key_send_at(const struct cli_args *args, struct client *client, const struct request *request,
                 struct response *response);

/* Appends the cursor of a response, which is a string or holds Base64, as the parameter `cursor`. */
void key_add_cursor(struct buffer *target, const struct json_t *cursor);

/* An iterator over the keys that start with the command's first operand. All pages have the same revision.
 * The caller sets the first three members, and frees `response`. */
struct key_pages {
    const struct cli_args *args;
    struct client *client;
    bool keys_only;
    uint64_t revision;
    bool started, complete;
    struct response response; /* the current page, or the failure */
};

/* Determines the revision. Returns false on failure. */
bool key_pages_open(struct key_pages *pages);
/* Returns the array of the next page's keys, which is valid until the next call. Returns NULL at the end,
 * where `complete` is set, and on failure. */
struct json_t *key_pages_next(struct key_pages *pages);

#endif
