#include "coord/thresholds.h"

struct thresholds thresholds = {
#define X(name, value, about) .name = (value),
    THRESHOLDS(X)
#undef X
};
