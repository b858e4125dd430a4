#include "api/call/result.h"

#include "coord/coord.h"

void call_result_json(const struct call *call, struct buffer *out)
{
    struct json json = {out, false};
    json_open(&json, '{');
    if (call->shape) record_json_members(call->shape, call->result, &json);
    if (call->warning.size) {
        json_key(&json, "warning");
        json_text(&json, call->warning);
    }
    json_close(&json, '}');
    buffer_add_byte(out, '\n');
}

struct problem call_problem(const struct call *call)
{
    return (struct problem){.outcome = call->outcome,
                            .detail = call->detail,
                            .shape = call->shape,
                            .facts = call->result,
                            .limit = call->outcome == OUTCOME_BODY_TOO_LARGE ? COMMAND_ARGS_MAX : 0,
                            .warning = call->warning};
}
