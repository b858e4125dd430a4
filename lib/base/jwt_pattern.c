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

/* --- scopes --- */

static bool is_scope(struct slice name, struct slice pattern)
{
    return (slice_is(name, "scope") || slice_is(name, "scp")) && pattern.data[0] == '"';
}

static bool has_scope(struct slice word, struct slice claim, struct arena *arena)
{
    struct slice item;
    if (claim.data[0] == '[') { /* An item of an array is one scope, even if it has a space. */
        for (struct slice items = json_inside(claim); json_next(&items, NULL, &item);)
            if (item.data[0] == '"' && string_matches(word, json_unquote(item, arena))) return true;
    } else if (claim.data[0] == '"') {
        for (struct slice rest = json_unquote(claim, arena); rest.size;)
            if ((item = slice_take_until(&rest, ' ')).size && string_matches(word, item)) return true;
    }
    return false;
}

/* A pattern without a word must not match every JWT. */
static bool has_scopes(struct slice words, struct slice claim, struct arena *arena)
{
    bool any = false;
    while (claim.size && words.size) {
        struct slice word = slice_take_until(&words, ' ');
        if (word.size && !has_scope(word, claim, arena)) return false;
        any |= word.size > 0;
    }
    return any;
}

bool jwt_pattern_has_scope(struct slice pattern, struct arena *arena)
{
    struct slice name, value;
    for (struct slice fields = json_inside(json_trim(pattern)); json_next(&fields, &name, &value);)
        if (is_scope(json_unquote(name, arena), value)) return true;
    return false;
}

bool jwt_pattern_matches(struct slice pattern, struct slice claims, bool split_scope, struct arena *arena)
{
    struct slice name, value;
    for (struct slice fields = json_inside(json_trim(pattern)); json_next(&fields, &name, &value);) {
        name = json_unquote(name, arena);
        if (field_matches(name, value, claims, arena)) continue;
        if (!split_scope || !is_scope(name, value)) return false;
        struct slice claim = json_member(claims, slice_is(name, "scp") ? "scp" : "scope", arena);
        if (!has_scopes(json_unquote(value, arena), claim, arena)) return false;
    }
    return true;
}
