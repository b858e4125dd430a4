/* The simple form is a filtered copy of the full specification, whose text is compact and has no escapes in names. */
#include "api/http/openapi_page.h"

#include "base/json_field.h"
#include "base/json_read.h"

#include <pthread.h>
#include <stdio.h>

struct copy {
    struct json json;
    struct slice body; /* the "x-body" of the operation that is being copied */
    bool in_results;   /* components/schemas is being copied */
};

static bool contains(struct slice text, const char *part)
{
    return text.size && memmem(text.data, text.size, part, strlen(part));
}

static struct slice field(struct slice object, const char *name)
{
    return json_member(object, name, &(struct arena){0});
}

/* Returns true if the argument also has another place. */
static bool is_duplicate(const struct copy *copy, struct slice parameter)
{
    struct slice shared = field(parameter, "$ref");
    if (shared.size) return contains(shared, "/if_") || contains(shared, "/last_event_id"); /* headers */
    if (!slice_is(field(parameter, "in"), "\"query\"")) return false;
    return slice_is(copy->body, "\"arguments\"") ||
           (slice_is(copy->body, "\"value\"") && slice_is(field(parameter, "name"), "\"value\""));
}

static void copy_value(struct copy *copy, struct slice value, struct slice key);
static void copy_fields(struct copy *copy, struct slice object, struct slice key);

/* Keeps the first alternative, and null. Bytes get no type, because a response can have either form. */
static void copy_choice(struct copy *copy, struct slice choices)
{
    struct slice rest = json_inside(choices), first;
    json_next(&rest, NULL, &first);
    if (slice_is(field(first, "type"), "\"string\"") && contains(rest, "\"base64\":")) return;
    if (contains(field(first, "$ref"), "/op.")) {
        json_raw(&copy->json, SLICE("\"type\":\"object\",\"additionalProperties\":true"));
    } else if (contains(rest, "{\"type\":\"null\"}")) {
        json_open_field(&copy->json, "oneOf", '[');
        copy_value(copy, first, SLICE(""));
        json_raw(&copy->json, SLICE("{\"type\":\"null\"}"));
        json_close(&copy->json, ']');
    } else {
        copy_fields(copy, first, SLICE(""));
    }
}

/* Generated code rejects a value that its enumeration lacks, such as a new error code. If an object has
 * properties, generated code drops the additional ones. */
static bool is_omitted(const struct copy *copy, struct slice object, struct slice name)
{
    if (slice_is(name, "\"requestBody\"")) return slice_is(copy->body, "\"empty\"");
    if (slice_is(name, "\"enum\"")) return copy->in_results;
    if (slice_is(name, "\"properties\"") || slice_is(name, "\"required\""))
        return slice_is(field(object, "additionalProperties"), "true") && copy->in_results;
    return slice_starts_with(name, SLICE("\"x-")) || slice_starts_with(name, SLICE("\"op.")) ||
           slice_is(name, "\"example\"");
}

/* `key` is the quoted name of the object. The names in "properties" are not keywords. */
static void copy_fields(struct copy *copy, struct slice object, struct slice key)
{
    bool has_keywords = !slice_is(key, "\"properties\"");
    struct slice choices = has_keywords ? field(object, "oneOf") : SLICE(""), name, value;
    if (choices.size) copy_choice(copy, choices);
    if (slice_starts_with(object, SLICE("{\"operationId\""))) copy->body = field(object, "x-body");
    for (struct slice rest = json_inside(object); json_next(&rest, &name, &value);) {
        if (choices.size ? !slice_is(name, "\"description\"")
                         : has_keywords && is_omitted(copy, object, name))
            continue;
        /* In place of an optional body, a generated client may send null. */
        if (slice_is(name, "\"required\"") && slice_is(value, "false") &&
            contains(rest, "\"application/json\""))
            value = SLICE("true");
        char text[128];
        snprintf(text, sizeof text, "%.*s", (int)name.size - 2, (const char *)name.data + 1);
        json_key(&copy->json, text);
        bool was_in_results = copy->in_results;
        copy->in_results |= slice_is(name, "\"schemas\"");
        copy_value(copy, value, has_keywords ? name : SLICE(""));
        copy->in_results = was_in_results;
        if (slice_is(key, "\"content\"")) break; /* The first media type is the default. */
    }
}

static void copy_value(struct copy *copy, struct slice value, struct slice key)
{
    struct slice item;
    if (value.data[0] == '{') {
        json_open(&copy->json, '{');
        copy_fields(copy, value, key);
        json_close(&copy->json, '}');
    } else if (value.data[0] == '[') {
        json_open(&copy->json, '[');
        for (struct slice rest = json_inside(value); json_next(&rest, NULL, &item);)
            if (!slice_is(key, "\"parameters\"") || !is_duplicate(copy, item))
                copy_value(copy, item, SLICE(""));
        json_close(&copy->json, ']');
    } else {
        json_raw(&copy->json, value);
    }
}

/* Few nodes are ever asked for it, so the first request creates it. Every port has the same specification. */
static struct slice simple_form(struct slice full)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static struct buffer text;
    pthread_mutex_lock(&mutex);
    if (!text.size) {
        copy_value(&(struct copy){.json = {.out = &text}}, json_trim(full), SLICE(""));
        buffer_add_byte(&text, '\n');
    }
    pthread_mutex_unlock(&mutex);
    return buffer_slice(&text);
}

struct reply page_write_openapi(struct page_request *request, struct buffer *body)
{
    struct slice text = buffer_slice(&request->pages->openapi), form = SLICE("full");
    for (struct slice rest = request->query; rest.size;) {
        struct slice value = slice_take_until(&rest, '&');
        if (slice_is(slice_take_until(&value, '='), "form")) form = value;
    }
    if (slice_is(form, "full") || slice_is(form, "simple")) {
        buffer_add_slice(body, slice_is(form, "simple") ? simple_form(text) : text);
        return (struct reply){.status = 200, .type = "application/json"};
    }
    request->outcome = OUTCOME_BAD_FIELD;
    struct problem problem = {.outcome = request->outcome, .detail = SLICE("form must be full or simple")};
    return reply_to_problem(&problem, body);
}
