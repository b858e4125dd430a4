/* Reads the responses of nodes. client.h declares these functions. */
#include "coordd/cli/http/client.h"

#include "coord/outcome.h"

#include <jansson.h>

static bool in_number(uint8_t byte)
{
    return (byte >= '0' && byte <= '9') || (byte && strchr("+-.eE", byte));
}

/* jansson rejects a NUL in the name of a field, so it becomes the replacement character. */
static void replace_nuls(uint8_t *name, size_t size)
{
    const struct slice nul = SLICE("\\u0000"), replacement = SLICE("\\ufffd");
    for (size_t i = 0; i < size; i += name[i] == '\\' ? 2 : 1)
        if (slice_starts_with(slice_of(name + i, size - i), nul))
            memcpy(name + i, replacement.data, replacement.size);
}

static bool starts_with_colon(struct slice text)
{
    while (slice_take_any(&text, " \t\r\n")) continue;
    return slice_take_any(&text, ":");
}

/* User data in a task or a lock may contain numbers that are too large for jansson. If parsing fails, long
 * numbers and numbers with an exponent are therefore turned into strings, and the text is parsed again. */
json_t *client_json(struct slice text)
{
    enum { MAX_DIGITS = 18 /* always fits in int64_t */ };
    json_t *json = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
    if (json) return json;
    struct buffer all = {0};
    for (size_t i = 0, size; i < text.size; i += size) {
        bool string = text.data[i] == '"';
        bool number = text.data[i] == '-' || (text.data[i] >= '0' && text.data[i] <= '9');
        for (size = 1; i + size < text.size &&
                       (string ? text.data[i + size] != '"' : number && in_number(text.data[i + size]));)
            size += text.data[i + size] == '\\' && i + size + 1 < text.size ? 2 : 1;
        if (string && i + size < text.size) size++;
        bool quoted = number && (size > MAX_DIGITS || memchr(text.data + i, 'e', size) ||
                                 memchr(text.data + i, 'E', size));
        if (quoted) buffer_add_byte(&all, '"');
        buffer_add(&all, text.data + i, size);
        if (string && starts_with_colon(slice_skip(text, i + size)))
            replace_nuls(all.data + all.size - size, size);
        if (quoted) buffer_add_byte(&all, '"');
    }
    json = json_loadb((const char *)all.data, all.size, JSON_ALLOW_NUL, NULL);
    buffer_free(&all);
    return json;
}

bool response_is_rejection(const struct response *response)
{
    const struct outcome_facts *facts = outcome_by_code(response_string(response, "code"));
    return facts && facts->outcome < OUTCOME_BAD_REQUEST && facts->outcome != OUTCOME_SESSION_OVER &&
           facts->outcome != OUTCOME_ACCESS_BEGINS && facts->outcome != OUTCOME_RETRY_IN_FLIGHT &&
           facts->outcome != OUTCOME_RETRY_FULL;
}

bool response_needs_upgrade(const struct response *response)
{
    return response->node_too_old || strcmp(response_string(response, "code"), "cluster_level") == 0;
}

const char *response_hint(const struct response *response)
{
    if (strcmp(response_string(response, "code"), "route_not_found") == 0)
        return "; check that the endpoint does not end with /v1, and that the node is not older than this "
               "client";
    if (response->status == 401)
        return "; this command takes the token from --token-file or COORDD_ACCESS_TOKEN";
    return response->status || response->tls_failed || response->misdirected
               ? ""
               : "; is the node running there? (--endpoints)";
}

void response_free(struct response *response)
{
    buffer_free(&response->body);
    json_decref(response->json);
    *response = (struct response){0};
}

const char *response_string(const struct response *response, const char *name)
{
    const char *text = json_string_value(json_object_get(response->json, name));
    return text ? text : "";
}

uint64_t response_number(const struct response *response, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(response->json, name));
}

bool response_is_truncated(const struct response *response)
{
    return json_is_true(json_object_get(response->json, "response_truncated"));
}
