/* Finds the kinds of data (coord/gap/access_gap.h) that a request reads or changes. A new operation is classified by
 * its `on` path, its leases and its nested operations. */
#ifndef COORDD_COORD_PRIMITIVE_GAP_REQUEST_DATA_H
#define COORDD_COORD_PRIMITIVE_GAP_REQUEST_DATA_H

#include "coord/apply.h"

/* apply->caller must have a gap. */
unsigned gap_data_of_request(struct apply *apply, const struct operation *operation, const void *args);

#endif
