/* Writes the result of a tool, with advice for the model in the field `next`. */
#include "api/mcp/tool.h"

#include "api/call/result.h"
#include "api/mcp/handle.h"
#include "base/json_field.h"
#include "base/json_read.h"
#include "coord/grant/grant.h"

/* It is not in the table of outcomes, because no operation responds with it. */
#define ALREADY_SUCCEEDED_FIELDS                                                                             \
    "\"type\":\"urn:coordd:already_succeeded\",\"title\":\"an earlier call used this idempotency key\","     \
    "\"status\":409,\"code\":\"already_succeeded\",\"detail\":\"an earlier call with this idempotency_key "  \
    "and these arguments succeeded, but it may have come from another agent\",\"retryable\":false"
#define USE_NEW_KEY "call again with a key from " TOOL_CREATE_KEY "."

/* Returns the field of an object, or an empty slice if the value is no object or the field is null. */
static struct slice field_of(struct slice value, const char *name, struct arena *arena)
{
    struct slice field =
        value.size && value.data[0] == '{' ? json_member(value, name, arena) : (struct slice){0};
    return slice_is(field, "null") ? (struct slice){0} : field;
}

static unsigned long long seconds_of(struct slice milliseconds)
{
    uint64_t number = 0;
    for (size_t i = 0; i < milliseconds.size; i++)
        number = number * 10 + (uint64_t)(milliseconds.data[i] - '0');
    return number / 1000;
}

static void advise(struct buffer *advice, const char *sentences)
{
    if (advice->size) buffer_add_byte(advice, ' ');
    buffer_add_text(advice, sentences);
}

/* Some hosts show a model only the text and others only the structured content, so both have the advice. */
static void write_result(struct slice advice, struct slice document, bool replayed, bool failed,
                         struct json *json)
{
    struct buffer result = {0};
    struct json fields = {&result, false};
    json_open(&fields, '{');
    if (advice.size) json_text_field(&fields, "next", advice);
    if (replayed) json_bool_field(&fields, "replayed", true);
    if (json_inside(document).size) json_raw(&fields, json_inside(document));
    json_close(&fields, '}');

    json_open_field(json, "content", '[');
    json_open(json, '{');
    json_string_field(json, "type", "text");
    json_text_field(json, "text", buffer_slice(&result));
    json_close(json, '}');
    json_close(json, ']');
    json_raw_field(json, "structuredContent", buffer_slice(&result));
    json_bool_field(json, "isError", failed);
    buffer_free(&result);
}

/* --- errors --- */

/* The holder may be the caller, and agents may share an owner name, so only a token can tell. The owner is a
 * client's text, so it stays a quoted JSON string. */
static void advise_held(struct slice document, struct arena *arena, struct buffer *advice)
{
    struct slice holder = field_of(document, "holder", arena), owner = field_of(holder, "owner", arena),
                 remaining = field_of(holder, "expires_in_ms", arena);
    buffer_add_text(advice, "This call got no lock.");
    if (owner.size > 2) buffer_printf(advice, " The holder has the owner name %.*s.", SLICE_ARGS(owner));
    if (remaining.size)
        buffer_printf(advice, " Its grant ends in %llu seconds unless it is renewed.", seconds_of(remaining));
    advise(advice, "If your own lock_acquire or lock_acquire_many returned a token for this lock, pass it to "
                   "lock_renew; if that succeeds, you are the holder. Otherwise do not start the work, even "
                   "if the owner name is yours. Call again with wait, or do something else first. If you "
                   "need several locks, release yours and call lock_acquire_many.");
}

static void advise_error(enum outcome outcome, struct slice document, struct arena *arena,
                         struct buffer *advice)
{
    if (outcome == OUTCOME_LOCK_HELD)
        advise_held(document, arena, advice);
    else if (outcome == OUTCOME_STALE_TOKEN || outcome == OUTCOME_FENCED || outcome == OUTCOME_LEASE_OVER ||
             outcome == OUTCOME_CLAIM_LOST)
        advise(advice, "You do not hold this grant, and another client may be doing the work. Stop the "
                       "work. To continue, acquire or claim again (with a new idempotency_key, if you use "
                       "one), and check what has changed.");
    else if (outcome == OUTCOME_OUTCOME_UNKNOWN)
        advise(advice, "The call may have taken effect. Repeat it with the same idempotency_key. If it had "
                       "none, read the current state first.");
    else if (outcome == OUTCOME_RETRY_MISMATCH)
        advise(advice,
               "This call did nothing, because a different call used its key. To run it, " USE_NEW_KEY);
    else if (outcome == OUTCOME_RETRY_IN_FLIGHT)
        advise(advice, "This call did nothing, because an earlier call with its key is still waiting. If you "
                       "made that call, repeat this one in a few seconds. Otherwise " USE_NEW_KEY);
    else if (outcome_facts(outcome)->retryable)
        advise(advice, "This error is temporary. Repeat the call in a few seconds. If a lock or claim of "
                       "yours ends before you can renew it, stop that work.");
}

void tool_write_problem(const struct problem *problem, struct json *json)
{
    struct arena arena = {0};
    struct buffer text = {0}, advice = {0};
    problem_json(problem, &text);
    struct slice document = tool_without_tokens(problem->shape, json_trim(buffer_slice(&text)), true, &arena);
    advise_error(problem->outcome, document, &arena, &advice);
    document = tool_fit_object(document, TOOL_BYTES_MIN - TOOL_ADVICE_BYTES, &arena).document;
    write_result(buffer_slice(&advice), document, false, true, json);
    buffer_free(&advice);
    buffer_free(&text);
    arena_free(&arena);
}

/* --- successes --- */

/* A claim without a task has no token. */
static bool is_empty_claim(const struct operation *operation, struct slice document, struct arena *arena)
{
    return operation->tool->without_grant && !field_of(document, "token", arena).size;
}

/* Returns how a holder learns that a grant in the result is its own, or NULL if there are no such grants. */
static const char *renewal_tool(const struct operation *operation)
{
    if (!strcmp(operation->name, "lock.get") || !strcmp(operation->name, "lock.list")) return "lock_renew";
    return !strcmp(operation->name, "queue.get_task") ? "queue_extend" : NULL;
}

static void advise_success(const struct operation *operation, struct slice document, struct arena *arena,
                           struct buffer *advice)
{
    const struct tool *tool = operation->tool;
    struct slice remaining = field_of(document, "expires_in_ms", arena);
    if (field_of(document, "response_truncated", arena).size)
        advise(advice, "An earlier call with this idempotency_key succeeded, but only part of its result "
                       "was stored. A missing field is unknown, not empty. If you need one, read the "
                       "current state. A task that you claimed returns to its queue when your claim ends.");
    else if (is_empty_claim(operation, document, arena))
        advise(advice, tool->without_grant);
    else if (tool->with_grant && remaining.size)
        buffer_printf(advice, "Your grant ends in %llu seconds. %s", seconds_of(remaining), tool->with_grant);
    else if (slice_is(field_of(document, "deduplicated", arena), "true"))
        advise(advice, "No task was added, because this task already has that key.");
    else if (renewal_tool(operation))
        buffer_printf(advice,
                      "Tokens are hidden here, and another agent may use your name. You are the holder only "
                      "if %s succeeds with a token that your own call returned.",
                      renewal_tool(operation));
}

static void advise_size(const struct operation *operation, const struct fitted *fitted, struct buffer *advice)
{
    if (fitted->omits) advise(advice, "The fields in omitted are null here only because they are large.");
    if (fitted->has_part)
        advise(advice, "The result has one part of the named field. While cursor is not null, call again "
                       "with it for the next part.");
    if (!fitted->omits) return;
    if (tool_reads_parts(operation))
        advise(advice, "To read a different field, pass its name as cursor.");
    else if (tool_lists(operation))
        advise(advice, "To read them, get the single item, or call again with a larger max_bytes.");
    else if (operation->flags & OPERATION_STARTS_WORK)
        advise(advice, "Read them with queue_get_task; the inputs are the results of the tasks in its field "
                       "after. If you lack that tool, call queue_release and claim with a larger max_bytes.");
}

/* Two agents can send identical calls, even in one session, so this call may be a retry or a first attempt.
 * A retry may need the earlier result, such as a task's ID, but no agent may learn of another's grant. */
static void write_ambiguous_replay(const struct operation *operation, struct slice earlier,
                                   struct arena *arena, struct json *json)
{
    if (grant_has_undo(operation)) {
        write_result(SLICE("This call got nothing. If you made the earlier call and have its token, continue "
                           "with that token. Otherwise do not start the work, and " USE_NEW_KEY),
                     SLICE("{" ALREADY_SUCCEEDED_FIELDS "}"), false, true, json);
        return;
    }
    earlier = tool_fit_object(earlier, TOOL_BYTES_MIN - TOOL_ADVICE_BYTES, arena).document;
    write_result(
        SLICE("This call changed nothing. If you made the earlier call yourself, it succeeded with "
              "earlier_result, so do not repeat it. Otherwise that result is another agent's: check "
              "whether your change is still needed, and if so, " USE_NEW_KEY),
        arena_printf(arena, "{" ALREADY_SUCCEEDED_FIELDS ",\"earlier_result\":%.*s}", SLICE_ARGS(earlier)),
        false, true, json);
}

static void write_document(const struct operation *operation, const struct tool_options *options,
                           struct slice document, bool replayed, struct arena *arena, struct json *json)
{
    struct buffer advice = {0};
    struct fitted fitted = tool_fit(operation, options, document, arena);
    if (!fitted.document.size) {
        tool_write_problem(&(struct problem){.outcome = OUTCOME_PRECONDITION_FAILED,
                                             .field = SLICE("cursor"),
                                             .detail = SLICE("the value has changed since the previous part; "
                                                             "read it again from the start, without cursor")},
                           json);
        return;
    }
    advise_success(operation, document, arena, &advice);
    advise_size(operation, &fitted, &advice);
    write_result(buffer_slice(&advice), fitted.document, replayed, false, json);
    buffer_free(&advice);
}

void tool_write_success(const struct operation *operation, const struct tool_options *options,
                        const struct call *call, struct json *json)
{
    struct arena arena = {0};
    struct buffer text = {0};
    call_result_json(call, &text);
    struct slice document = json_trim(buffer_slice(&text));
    if (operation->kind == OPERATION_QUERY)
        document =
            tool_without_tokens(call->response.shape, document, renewal_tool(operation) != NULL, &arena);
    if (call->response.replayed && options->invented_key)
        write_ambiguous_replay(operation, document, &arena, json);
    else
        write_document(operation, options, document, call->response.replayed, &arena, json);
    buffer_free(&text);
    arena_free(&arena);
}

void tool_write_new_key(struct json *json)
{
    char key[HANDLE_SIZE + 1];
    struct buffer document = {0};
    handle_create(key);
    buffer_printf(&document, "{\"" ARGUMENT_IDEMPOTENCY_KEY "\":\"%s\"}", key);
    write_result(SLICE("Use this key for one call and its retries. Do not give it to another agent."),
                 buffer_slice(&document), false, false, json);
    buffer_free(&document);
}
