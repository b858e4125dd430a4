/* coordd recover --rejoin: empties a member in such a way that it can only join an existing cluster. */
#ifndef COORDD_OFFLINE_REJOIN_H
#define COORDD_OFFLINE_REJOIN_H

#include "coordd/offline/offline.h"

/* Sets the data aside, and prints the result. The directory may be empty or damaged. After a crash or a failure, the call
 * can be repeated without losing what was already set aside. */
bool rejoin_prepare(struct datadir *directory, char error[OFFLINE_ERROR]);

#endif
