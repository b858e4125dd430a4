/* Reads the parts of the specification that are built in as files: base.json and examples.json. */
#ifndef COORDD_API_OPENAPI_OPENAPI_FILES_H
#define COORDD_API_OPENAPI_OPENAPI_FILES_H

#include "base/arena.h"
#include "base/json.h"

/* Adds all fields of one section of base.json to the object that is being written. */
void base_fields(struct json *json, const char *section);

/* The recorded request and response of an operation. A part that is absent is empty. */
struct example {
    struct slice operation;  /* its name in quotes */
    struct slice parameters; /* an object with the parameters of the path and the query string */
    struct slice request, response;
    int status;
};

/* Returns all examples, terminated by an empty one. */
const struct example *examples_read(struct arena *arena);
/* Returns the empty example if the operation has none. */
const struct example *example_of(const struct example *examples, const char *operation);
struct slice example_parameter(const struct example *example, const char *name);
/* Adds the field "example", unless the value is empty. */
void example_field(struct json *json, struct slice value);

#endif
