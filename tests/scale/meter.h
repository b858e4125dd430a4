/* Counts the memory and the work of the nodes in this process. Nothing is timed. */
#ifndef COORDD_TESTS_SCALE_METER_H
#define COORDD_TESTS_SCALE_METER_H

#include <stddef.h>
#include <stdint.h>

enum { NODES = 2 };

/* The steps of this thread so far. A step is an access to a row, a map or a timer heap, an allocation or a free. */
uint64_t meter_steps(void);
/* The bytes that all threads have allocated and not freed, less those in the nodes' rows of the capacity table. An item counts as the memory that its row requires for it. */
int64_t meter_uncounted_bytes(void);
/* The capacity table has one account for the whole process. This specifies which node uses it from now on. */
void meter_select_node(size_t node);

#endif
