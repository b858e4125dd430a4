/* The codes with which an operation can respond. They are its own `outcomes` (operation.h) and the errors of
 * the layers around it. The OpenAPI specification lists them, and tests compare them with real responses. */
#ifndef COORDD_COORD_OPERATION_ERRORS_H
#define COORDD_COORD_OPERATION_ERRORS_H

#include "coord/operation.h"

/* The errors that one layer can return for any operation that passes through it. */
struct error_group {
    const char *name;
    const char *about;
    const char *codes; /* separated by spaces */
    bool (*applies)(const struct operation *operation);
};

extern const struct error_group error_groups[]; /* Terminated by a group without a name. */

/* Returns true if the code is in a space-separated list, which may be NULL. */
bool codes_contain(const char *codes, const char *code);
bool operation_can_respond(const struct operation *operation, enum outcome outcome);

#endif
