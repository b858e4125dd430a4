/* Prints records for scripts, and reduces the output of a command to the fields that a script names. */
#ifndef COORDD_TESTS_SCRIPT_OUTPUT_H
#define COORDD_TESTS_SCRIPT_OUTPUT_H

#include "coord/codec/record.h"

/* Appends the record's JSON in the form that output_select reads. An optional field that the JSON omits gets
 * the value "<absent>". A line may have only one such record. */
void output_record(const struct record *record, const void *data, struct buffer *out);

/* Removes from each record in `output` the fields that its counterpart in `expected` does not name. A record
 * without a counterpart stays complete. The output matches if it then equals `expected`. */
void output_select(struct slice expected, struct buffer *output);

#endif
