#include "api/call/problem.h"

#include "base/check.h"
#include "base/json_field.h"
#include "base/resource.h"

#include <ctype.h>

static const char *const actions[] = {
#define ADVICE(name, cause, action) [OUTCOME_##name] = (action),
#include "coord/outcome_advice.h"
#undef ADVICE
};

static void add_methods(struct json *json, const char *allow)
{
    json_open_field(json, "allow", '[');
    while (*allow) {
        size_t size = strcspn(allow, ", ");
        json_text(json, slice_of(allow, size));
        allow += size;
        allow += strspn(allow, ", ");
    }
    json_close(json, ']');
}

static void add_edge_facts(struct json *json, const struct problem *problem)
{
    if (problem->field.size) json_text_field(json, "field", problem->field);
    if (problem->allow) add_methods(json, problem->allow);
    if (problem->limit) json_uint_field(json, "limit", problem->limit);
    if (problem->resource) json_string_field(json, "resource", resource_table[problem->resource].name);
    if (problem->has_byte_offset) json_uint_field(json, "byte_offset", problem->byte_offset);
    if (problem->warning.size) json_text_field(json, "warning", problem->warning);
}

/* Many clients display only the detail, so it names the problem as well as the fix, in the style of the other
 * details. An action that refers to the detail or links to the manual makes sense only in the reference. */
static void add_default_detail(struct buffer *text, const struct outcome_facts *facts)
{
    const char *action = actions[facts->outcome];
    buffer_add_text(text, facts->title);
    if (!strstr(action, "`detail`") && !strstr(action, "](")) {
        buffer_printf(text, "; %c", tolower((unsigned char)action[0]));
        for (const char *at = action + 1; at[1]; at++)
            if (*at != '`') buffer_add_byte(text, (uint8_t)*at);
    }
}

static bool waits_for_former_holder(const struct problem *problem)
{
    return outcome_facts(problem->outcome)->status == 423 && problem->shape &&
           record_number(problem->shape, problem->facts, "next_grant_in_ms");
}

static void add_detail(struct json *json, const struct problem *problem)
{
    struct buffer text = {0};
    if (problem->detail.size)
        buffer_add_slice(&text, problem->detail);
    else if (waits_for_former_holder(problem))
        buffer_add_text(&text,
                        "the grant was taken away from a holder that may still be working; set wait, or "
                        "try again after next_grant_in_ms");
    else
        add_default_detail(&text, outcome_facts(problem->outcome));
    json_text_field(json, "detail", buffer_slice(&text));
    buffer_free(&text);
}

struct problem problem_overloaded(enum resource resource, const char *detail)
{
    resource_count_rejection(resource);
    if (!detail) detail = resource_table[resource].message;
    CHECK(detail);
    return (struct problem){
        .outcome = OUTCOME_OVERLOADED, .detail = slice_text(detail), .resource = resource};
}

void problem_json(const struct problem *problem, struct buffer *out)
{
    const struct outcome_facts *facts = outcome_facts(problem->outcome);
    struct json json = {out, false};
    json_open(&json, '{');
    buffer_add_text(out, "\"type\":\"urn:coordd:");
    buffer_add_text(out, facts->code);
    buffer_add_byte(out, '"');
    json.comma = true;
    json_string_field(&json, "title", facts->title);
    json_uint_field(&json, "status", (uint64_t)facts->status);
    json_string_field(&json, "code", facts->code);
    add_detail(&json, problem);
    json_bool_field(&json, "retryable", facts->retryable);
    if (problem->shape) record_json_error_members(problem->shape, problem->facts, &json);
    add_edge_facts(&json, problem);
    json_close(&json, '}');
    buffer_add_byte(out, '\n');
}
