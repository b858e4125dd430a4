/* GET /v1/summary: how many objects of each kind exist, and which of them need attention. It stores nothing.
 *
 * Every open console polls it, so its cost is bounded. It uses the counts that primitives keep, and otherwise
 * inspects a limited number of objects of a kind. */
#ifndef COORDD_COORD_PRIMITIVE_SUMMARY_H
#define COORDD_COORD_PRIMITIVE_SUMMARY_H

#include "coord/operation.h"

enum { SUMMARY_CODE = 30 };

extern const struct primitive summary_primitive;

#endif
