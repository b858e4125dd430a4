#include "api/http/query.h"

#include "api/call/form.h"
#include "coord/codec/number_text.h"
#include "coord/codec/time_text.h"

static bool set_consistency(struct argument *argument, struct slice value, bool *given,
                            struct query_options *options)
{
    if (*given) return argument_refuse(argument, SLICE("consistency"), "is given twice");
    *given = true;
    options->stale = text_is(value, "stale");
    return options->stale || text_is(value, "linearizable") ||
           argument_refuse(argument, SLICE("consistency"), "must be one of: linearizable, stale");
}

static bool set_revision(struct argument *argument, const char *name, struct slice value, bool *given,
                         uint64_t *revision)
{
    if (*given) return argument_refuse(argument, slice_text(name), "is given twice");
    *given = true;
    return number_from_text(value, revision) ||
           argument_refuse(argument, slice_text(name), "must be an integer below 2^53");
}

static bool set_wait(struct argument *argument, struct slice value, struct query_options *options)
{
    if (options->wait_given) return argument_refuse(argument, SLICE("wait"), "is given twice");
    options->wait_given = true;
    value = number_plain(value, argument->setting.arena);
    if (!duration_from_text(value, &options->wait_ms) || options->wait_ms > QUERY_WAIT_MAX_MS)
        return argument_refuse(argument, SLICE("wait"),
                               "must be a duration from 0 ms to 600000 ms, such as 30s");
    struct slice doubt = argument_missing_unit(argument->setting.arena, value, QUERY_WAIT_MAX_MS);
    if (doubt.size) argument_doubt(argument, DOUBT_VALUE, "wait", NULL, doubt);
    return true;
}

/* Objects can be waited for; streams that one GETs go on where they were. */
bool query_takes_since(const struct operation *operation)
{
    return operation->kind == OPERATION_QUERY
               ? operation->object && !record_field(operation->args, SLICE("since"))
               : operation->kind == OPERATION_STREAM && strcmp(operation->method, "GET") == 0;
}

bool query_takes_wait(const struct operation *operation)
{
    return operation->kind == OPERATION_QUERY && operation->object &&
           !record_field(operation->args, SLICE("wait"));
}

bool query_parse(struct slice raw, const struct operation *operation, struct argument *argument,
                 struct query_options *options)
{
    bool query = operation->kind == OPERATION_QUERY;
    *options = (struct query_options){0};
    bool consistency_given = false, min_revision_given = false;
    struct slice name, value;
    while (form_next(&raw, &name, &value)) {
        if (!form_decode(argument, &name, &value)) return false;
        bool done;
        if (query && slice_is(name, "consistency")) {
            done = set_consistency(argument, value, &consistency_given, options);
        } else if (query && slice_is(name, "min_revision")) {
            done = set_revision(argument, "min_revision", value, &min_revision_given, &options->min_revision);
        } else if (slice_is(name, "since") && query_takes_since(operation)) {
            done = set_revision(argument, "since", value, &options->since_given, &options->since);
        } else if (slice_is(name, "since_time") && query_takes_since(operation)) {
            if (options->since_time_ms) return argument_refuse(argument, name, "is given twice");
            done = (time_from_text(value, &options->since_time_ms) && options->since_time_ms &&
                    options->since_time_ms <= FIELD_TIME_MAX) ||
                   argument_refuse(argument, name, FIELD_TIME_WANTED);
        } else if (slice_is(name, "wait") && query_takes_wait(operation)) {
            done = set_wait(argument, value, options);
        } else {
            done = argument_named(argument, name, value);
        }
        if (!done) return false;
    }
    if (options->since_time_ms && options->since_given)
        return argument_refuse(argument, SLICE("since_time"),
                               "and since cannot be combined; set only one of them");
    if (options->since_time_ms) options->since_given = true;
    return true;
}

/* Any other entity tag than ours matches nothing: then the answer comes at once. */
static bool tag_of(struct slice tag, uint64_t *revision)
{
    if (slice_starts_with(tag, SLICE("W/"))) tag = slice_skip(tag, 2);
    return tag.size > 2 && tag.data[0] == '"' && tag.data[tag.size - 1] == '"' &&
           number_from_text(slice_of(tag.data + 1, tag.size - 2), revision);
}

bool query_seen(struct slice if_none_match, struct slice last_event_id, const struct operation *operation,
                struct argument *argument, struct query_options *options)
{
    uint64_t revision;
    struct slice since = slice_text(options->since_time_ms ? "since_time" : "since");
    const struct field *initial =
        options->since_given ? record_field(operation->args, SLICE("initial")) : NULL;
    if (initial && (argument->setting.given >> (initial - operation->args->fields) & 1))
        return argument_refuse(argument, since, "and initial cannot be combined; set only one of them");
    if (operation->kind == OPERATION_STREAM && query_takes_since(operation) && last_event_id.size) {
        /* a client that goes on repeats its first request, with the since of then */
        if (!number_from_text(last_event_id, &options->since))
            return argument_refuse(argument, SLICE("Last-Event-ID"),
                                   "must be the ID of an event, which is a revision number");
        options->since_time_ms = 0;
        options->since_given = true;
        return true;
    }
    bool tagged = operation->kind == OPERATION_QUERY && query_takes_since(operation) && if_none_match.size;
    if (tagged && options->since_given)
        return argument_refuse(argument, since, "and If-None-Match cannot be combined; set only one of them");
    if (tagged && tag_of(if_none_match, &revision)) {
        options->since_given = true;
        options->since = revision;
    }
    if (tagged && !options->since_given) {
        const struct field *own = record_field(operation->args, SLICE("wait"));
        if (own) memset((char *)argument->setting.data + own->offset, 0, sizeof(uint64_t));
        options->wait_ms = 0;
    }
    if (options->wait_given && !options->since_given && !tagged && !operation->settled)
        return argument_refuse(
            argument, SLICE("wait"),
            "requires since or If-None-Match, which gives the revision after which to wait for a change");
    return true;
}
