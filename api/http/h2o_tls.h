#include "api/server/h2o_private.h"
