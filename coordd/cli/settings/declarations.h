/* The objects that the files declare. */
#ifndef COORDD_CLI_SETTINGS_DECLARATIONS_H
#define COORDD_CLI_SETTINGS_DECLARATIONS_H

#include "base/map.h"
#include "coordd/cli/settings/document.h"
#include "coordd/cli/settings/objects.h"

struct declaration {
    const struct document *document;
    const struct document_value *source; /* Its key is the object's name. */
    struct setting put;                  /* The parsed arguments of its PUT. */
    const struct doubt *doubts; /* Its probable mistakes that have not been reported (api/call/doubt.h). */
    struct declaration *next;
};

struct declarations {
    struct declaration *first[SECTIONS], *last[SECTIONS];
    struct map by_name[SECTIONS];
    bool has_section[SECTIONS];
    size_t count;
};

/* Adds the objects of a file. Prints the first error of each invalid object, and returns false if there is any. */
bool declarations_read(const struct document *document, struct declarations *declarations);
/* Prints the doubts that have not been reported. They wait for the cluster, which rejects a doubtful value unless the
 * setting already has it. The one at `path` in `rejected` is an error, and the result says whether it was found. All
 * others are warnings. `rejected` may be NULL. */
bool declarations_report_doubts(struct declarations *declarations, const struct declaration *rejected,
                                struct slice path);
void declarations_free(struct declarations *declarations);
/* Whether the object specifies this argument of its PUT. */
bool declaration_sets(const struct declaration *declaration, const struct field *field);
/* Parses `source` into `put`, or prints an error and returns false. */
bool declaration_parse(enum section section, struct declaration *declaration, bool prints_warning);
/* Returns the parsed arguments of a PUT, or NULL if they are invalid. It prints nothing. */
const void *declaration_args(struct arena *arena, enum section section, struct slice name, struct slice body);
/* Returns the queue to which the object sends tasks on its creator's behalf, or an empty slice. */
struct slice declaration_target(enum section section, const struct declaration *declaration);

#endif
