#include "coord/primitive/group/contract/group_choices.h"

#include <stddef.h>

const char *const member_shown_choices[] = {"alive",     "suspect",  "failed", "left",
                                            "recovered", "draining", NULL};
const char *const member_health_choices[] = {"pass", "warn", "fail", NULL};
const char *const guard_cause_choices[] = {"group", "all", NULL};
const char *const member_reason_choices[] = {"joined", "rejoined", "taken_over", "silent",
                                             "heard",  "expired",  "leaves",     "removed",
                                             "forced", "crashed",  NULL};

const char *const member_breaker_choices[] = {"closed", "open", "half_open", NULL};
const char *const shard_state_choices[] = {"free", "owned", "revoking", NULL};
const char *const broadcast_state_choices[] = {"open", "satisfied", "partial", "expired", NULL};

const char *const standing_choices[STANDINGS + 1] = {
    [STANDING_FIT] = "healthy",
    [STANDING_SPARE] = "standby",
    [STANDING_PROBATION] = "probation",
    [STANDING_SPARE_PROBATION] = "standby_probation",
    [STANDING_TRIAL] = "half_open",
    [STANDING_UP] = "unhealthy",
    [STANDING_SPARE_UP] = "standby_unhealthy",
    [STANDING_LEAVING] = "draining",
    [STANDING_SILENT] = "unresponsive",
    [STANDING_EXCLUDED] = "excluded",
};
