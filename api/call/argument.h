/* Setting one argument of a call from outside, with the refusal that names it. What path, query and body
 * share. */
#ifndef COORDD_API_CALL_ARGUMENT_H
#define COORDD_API_CALL_ARGUMENT_H

#include "api/call/problem.h"

/* The arguments under construction. */
struct argument {
    struct setting setting;
    const struct argument *outer; /* when they are a record in others; NULL: at the top */
    const struct field *record;   /* the field of those that has it, */
    size_t item;                  /* and which of its items it is, from 1; 0: it is no list */
    struct problem *problem;
    unsigned depth;                        /* so many operations are around it */
    const char *skipped;                   /* a member of the object that is no field; NULL: none */
    const struct record *shown;            /* what GET shows, which may come back; NULL: nothing */
    struct argument *nested, *next_nested; /* records that are given by their members, "claim.max" */
};

/* Refuses with BAD_FIELD: always false. `what` completes the sentence that begins with the field's path. */
bool argument_refuse(struct argument *argument, struct slice field, const char *what);
/* How refusals call that field: "items[3].id". */
struct slice argument_path(const struct argument *argument, struct slice name);
/* Refuses with what the setting complained of. */
bool argument_refuse_complaint(struct argument *argument, const struct field *field);
/* The field of that name; NULL, refused, when there is none or it was given already, wherever. */
const struct field *argument_field(struct argument *argument, struct slice name);
bool argument_text(struct argument *argument, const struct field *field, struct slice text);
/* The answer will warn of a small number of milliseconds, which may have been meant as seconds. */
void argument_warn(struct argument *argument, const char *name, uint64_t bare_ms);
/* The same by name, which may lead into records: "claim.max". */
bool argument_named(struct argument *argument, struct slice name, struct slice text);
/* All was given: initial values, required fields, of records begun by argument_named too. */
bool argument_done(struct argument *argument);

#endif
