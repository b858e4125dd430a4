/* Sets the arguments of a call from client input, and builds the error that names an invalid one. The
 * parsers for paths, query strings and bodies share these functions. */
#ifndef COORDD_API_CALL_ARGUMENT_H
#define COORDD_API_CALL_ARGUMENT_H

#include "api/call/problem.h"

/* The record of arguments that is being filled in. */
struct argument {
    struct setting setting;
    const struct argument *outer; /* the enclosing record, or NULL at the top level */
    const struct field *record;   /* the field of `outer` that contains this record */
    size_t item;                  /* the position in that field's list, from 1; 0 if it is not a list */
    struct problem *problem;
    unsigned depth;                /* the number of enclosing operations */
    const char *skipped;           /* a JSON key that is ignored because it is not a field, or NULL */
    struct conditions *conditions; /* receives the JSON fields that conditions_take accepts, or NULL */
    /* The result of the corresponding GET, whose fields a client may send back. It may be NULL. */
    const struct record *shown;
    bool sent_back; /* The body is such a result, which may be outdated. */
    /* records that are set through dotted names, such as "claim.max" */
    struct argument *nested, *next_nested;
};

/* Sets a BAD_FIELD problem and returns false. `what` completes a sentence that begins with the field's
 * path. */
bool argument_refuse(struct argument *argument, struct slice field, const char *what);
/* Returns the path by which errors refer to the field, such as "items[3].id". */
struct slice argument_path(const struct argument *argument, struct slice name);
/* Like argument_refuse, with the error that argument->setting has recorded. */
bool argument_refuse_complaint(struct argument *argument, const struct field *field);
/* Returns the field with that name. If there is none, or any part of the request has already set it, this
 * sets the problem and returns NULL. */
const struct field *argument_field(struct argument *argument, struct slice name);
bool argument_text(struct argument *argument, const struct field *field, struct slice text);
/* Adds a doubt about the named field, or about the settings as a whole if `field` is NULL. `what` completes a sentence
 * that begins with the name, and is empty if only the stored settings can give a reason. */
void argument_doubt(struct argument *argument, enum doubt_kind kind, const char *name,
                    const struct field *field, struct slice what);
/* Returns the doubt about a duration whose number the client probably meant as seconds, or an empty string. `max_ms`
 * is the maximum of the field, or 0 if it has none. */
struct slice argument_missing_unit(struct arena *arena, struct slice text, uint64_t max_ms);
/* Returns the FIELD_EXPECTED that the request should have, but lacks so far, or NULL. */
const struct field *argument_omission(const struct argument *argument);
/* Like argument_text, but finds the field by its name, which may be dotted, as in "claim.max". */
bool argument_named(struct argument *argument, struct slice name, struct slice text);
/* Adds a warning about the named field to the response. */
void argument_warn_of(struct argument *argument, const char *name, struct slice text);

/* Applies the defaults and checks the required fields, including those of records that argument_named has
 * started. Call it after all input has been read. */
bool argument_done(struct argument *argument);
/* Call this last. Returns false, with the problem set, if a doubt cannot concern stored settings. */
bool argument_settle(struct problem *problem);

#endif
