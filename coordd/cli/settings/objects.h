/* The objects whose settings a file can declare, as the cluster has them now. */
#ifndef COORDD_CLI_SETTINGS_OBJECTS_H
#define COORDD_CLI_SETTINGS_OBJECTS_H

#include "coord/operation.h"
#include "coordd/cli/cli_args.h"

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
/* `verb` is "put", "delete" or "list". The first argument of a put or a delete is the object's name. */
const struct operation *section_operation(enum section section, const char *verb);

struct objects {
    struct cli_args *args;
    struct client *client;
    struct arena *arena;
    struct response response;
};

/* These return false if a request has failed, and `response` then has the cause. */

/* Sends a GET whose response must be a JSON object, and frees the target. */
bool objects_fetch(struct objects *objects, struct buffer *target);
/* Sets *view to the response to a GET, or to an empty slice if the object does not exist. */
bool objects_get(struct objects *objects, enum section section, struct slice name, struct slice *view);
/* Lists the names (struct slice) with this prefix, except for etcd roles, which only the etcd API can change. */
bool objects_list(struct objects *objects, enum section section, const char *prefix, struct list *names);

/* Returns the body of a PUT that reproduces the view, without default values. `omitted` has one bit for each
 * position in the table of arguments. */
struct slice objects_body(struct arena *arena, enum section section, struct slice view, uint64_t omitted);

#endif
