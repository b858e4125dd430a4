#include "coord/primitive/queue/contract/queue_choices.h"

#include <stddef.h>

const char *const task_state_choices[] = {"scheduled", "blocked",   "ready",   "claimed", "done",
                                          "dead",      "cancelled", "expired", NULL};
const char *const dead_reason_choices[] = {"failures",   "losses",   "permanent", "deadline",
                                           "dependency", "operator", NULL};
const char *const dedup_choices[] = {"live", "waiting", "off", NULL};
const char *const duplicate_choices[] = {"existing", "reject", "replace", NULL};
const char *const dep_fail_choices[] = {"cancel", "run", "hold", NULL};
const char *const group_on_fail_choices[] = {"block", "skip", NULL};
const char *const attempt_end_choices[] = {"done",     "failed",    "lost",     "timeout",
                                           "released", "cancelled", "deadline", NULL};

const char *const group_order_choices[] = {"turns", "oldest", NULL};
