/* The objects that a file declares. */
#ifndef COORDD_CLIENT_SETTINGS_DECLARATIONS_H
#define COORDD_CLIENT_SETTINGS_DECLARATIONS_H

#include "coordd/client/settings/document.h"
#include "coordd/client/settings/objects.h"

struct declaration {
    const struct document_value *source; /* Its key is the object's name. */
    struct setting put;                  /* The parsed arguments of its PUT. */
    struct declaration *next;
};

struct declarations {
    struct declaration *first[SECTIONS];
    bool has_section[SECTIONS];
    size_t count;
};

/* Prints the first error of each invalid object, and returns false if there is any. */
bool declarations_read(const struct document *document, struct declarations *declarations);
/* Returns the queue to which the object sends tasks on its creator's behalf, or an empty slice. */
struct slice declaration_target(enum section section, const struct declaration *declaration);

#endif
