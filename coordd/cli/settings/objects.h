/* The objects whose settings a file can declare, as the cluster has them now. */
#ifndef COORDD_CLI_SETTINGS_OBJECTS_H
#define COORDD_CLI_SETTINGS_OBJECTS_H

#include "coord/operation.h"
#include "coordd/cli/cli_args.h"
#include "coordd/cli/http/read_queue.h"

/* Changes are applied in this order. A quota may have to grow first, and a policy may end the caller's rights. */
enum section {
    SECTION_QUOTAS,
    SECTION_QUEUES,
    SECTION_SCHEDULES,
    SECTION_GROUPS,
    SECTION_POLICIES,
    SECTIONS
};
struct section_names {
    const char *plural, *singular;
};
extern const struct section_names section_names[SECTIONS];
/* `verb` is "get", "put", "delete" or "list". The first argument of a put or a delete is the object's name. */
const struct operation *section_operation(enum section section, const char *verb);

struct objects {
    struct cli_args *args;
    struct client *client;
    struct arena *arena;
    struct read_queue reads;
    struct response response;
};

/* Closes the client, and frees everything but the arena. */
void objects_close(struct objects *objects);
/* Adds the read of an object to `reads`. */
void objects_request(struct objects *objects, enum section section, struct slice name);

/* These return false if a request has failed, and `response` then has the cause. */

/* Sends a GET whose response must be a JSON object, and frees the target. */
bool objects_fetch(struct objects *objects, struct buffer *target);
/* Takes the next response of `reads`. Its status is 404 if the object or key does not exist. */
bool objects_take_response(struct objects *objects);
/* Sets *view to the next requested object, or to an empty slice if that does not exist. */
bool objects_take(struct objects *objects, struct slice *view);
/* Lists the names (struct slice) with this prefix, except for etcd roles, which only the etcd API can change. */
bool objects_list(struct objects *objects, enum section section, const char *prefix, struct list *names);

/* Returns the body of a PUT that reproduces the view, without default values. `omitted` has one bit for each
 * position in the table of arguments. */
struct slice objects_body(struct arena *arena, enum section section, struct slice view, uint64_t omitted);

#endif
