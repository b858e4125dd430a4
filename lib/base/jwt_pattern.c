/* Matches the claims of a JWT against a pattern. */
#include "base/jwt.h"

#include "base/json_read.h"

static const char *check_value(struct slice value, struct arena *arena)
{
    struct slice name, field;
    if (value.data[0] == '[') return "must not contain an array; add one binding for each alternative";
    if (value.data[0] == 'n') return "must not contain null";
    if (value.data[0] == '"') {
        struct slice text = json_unquote(value, arena);
        bool inner_star = text.size && memchr(text.data, '*', text.size - 1);
        return inner_star ? "may have * only at the end of a string" : NULL;
    }
    if (value.data[0] != '{') return NULL;
    struct slice fields = json_inside(value);
    if (!fields.size) return "must not be or contain an empty object; {\"sub\":\"*\"} matches every JWT";
    while (json_next(&fields, &name, &field)) {
        const char *error = check_value(field, arena);
        if (error) return error;
    }
    return NULL;
}

const char *jwt_pattern_check(struct slice pattern, struct arena *arena)
{
    struct json_fault fault;
    if (!pattern.size || !json_check(pattern, arena, &fault) || json_trim(pattern).data[0] != '{')
        return "must be a JSON object, such as {\"sub\":\"system:serviceaccount:ci:builder\"}";
    return check_value(json_trim(pattern), arena);
}

static bool value_matches(struct slice pattern, struct slice claim, struct arena *arena);

static bool field_matches(struct slice name, struct slice pattern, struct slice object, struct arena *arena)
{
    struct slice claim_name, claim;
    for (struct slice claims = json_inside(object); json_next(&claims, &claim_name, &claim);)
        if (slice_equal(json_unquote(claim_name, arena), name)) return value_matches(pattern, claim, arena);
    return false;
}

static bool string_matches(struct slice pattern, struct slice claim)
{
    if (!pattern.size || pattern.data[pattern.size - 1] != '*') return slice_equal(pattern, claim);
    return slice_starts_with(claim, slice_of(pattern.data, pattern.size - 1));
}

static bool value_matches(struct slice pattern, struct slice claim, struct arena *arena)
{
    struct slice name, item;
    if (claim.data[0] == '[') {
        for (struct slice items = json_inside(claim); json_next(&items, NULL, &item);)
            if (value_matches(pattern, item, arena)) return true;
        return false;
    }
    if (pattern.data[0] != claim.data[0]) return false;
    if (pattern.data[0] == '"')
        return string_matches(json_unquote(pattern, arena), json_unquote(claim, arena));
    if (pattern.data[0] != '{') return slice_equal(pattern, claim);
    for (struct slice fields = json_inside(pattern); json_next(&fields, &name, &item);)
        if (!field_matches(json_unquote(name, arena), item, claim, arena)) return false;
    return true;
}

bool jwt_pattern_matches(struct slice pattern, struct slice claims, struct arena *arena)
{
    return value_matches(json_trim(pattern), claims, arena);
}
