#include "coordd/cli/settings/transactions.h"

#include "coord/access/configuration_rights.h"
#include "coord/codec/number_text.h"
#include "coordd/cli/table.h"

#include <jansson.h>

/* These leave a margin below the limits on the work of a transaction and on the size of a request. */
enum { BATCH_STEPS = 200, BATCH_BYTES = 512 * 1024 };

struct batches {
    struct objects *objects;
    const struct plan *plan;
    struct declarations *declarations;
    size_t count;      /* The number of steps to send. The renewals follow the changes. */
    size_t start, end; /* The steps of the current batch. */
    size_t steps_max;
    bool warned;
};

static size_t count_of(const struct buffer *steps)
{
    return steps->size / sizeof(struct plan_step);
}

static const struct plan_step *step_at(const struct plan *plan, size_t index)
{
    const struct plan_step *changes = (const void *)plan->changes.data,
                           *renewals = (const void *)plan->renewals.data;
    return index < count_of(&plan->changes) ? &changes[index] : &renewals[index - count_of(&plan->changes)];
}

/* Appends the operation without its closing brace. */
static void open_operation(struct arena *arena, const struct plan_step *step, bool deletes,
                           struct buffer *out)
{
    const struct operation *operation = section_operation(step->section, deletes ? "delete" : "put");
    const char *name = operation->args->fields[0].name;
    buffer_printf(out, "{\"op\":\"%s\",\"%s\":", operation->name, name);
    json_text(&(struct json){.out = out}, step->name);
    struct slice inside = json_inside(step->body), key, value;
    while (!deletes && json_next(&inside, &key, &value))
        if (!slice_is(json_unquote(key, arena), name))
            buffer_printf(out, ",%.*s:%.*s", SLICE_ARGS(key), SLICE_ARGS(value));
}

static bool has_code(const struct response *response, const char *code)
{
    return strcmp(response_string(response, "code"), code) == 0;
}

static size_t operation_count(const struct plan_step *step)
{
    return step->record.key.size && !step->record_only ? 2 : 1;
}

static void add_step(const struct batches *batches, const struct plan_step *step, struct buffer *body)
{
    if (step->record.key.size) ownership_write(&step->record, step->deletes, body);
    if (step->record_only) return;
    if (step->record.key.size) buffer_add_byte(body, ',');
    bool can_force = step->section == SECTION_QUEUES || step->section == SECTION_GROUPS;
    open_operation(batches->objects->arena, step, step->deletes, body);
    if (step->if_match) buffer_printf(body, ",\"if_match\":%llu", (unsigned long long)step->if_match);
    buffer_add_text(body, step->deletes && can_force && batches->plan->force ? ",\"force\":true}" : "}");
}

/* Returns the step of an operation in the current batch, or NULL if that operation follows all steps. */
static const struct plan_step *step_of_operation(const struct batches *batches, uint64_t position)
{
    uint64_t count = 0;
    for (size_t i = batches->start; i < batches->end; i++) {
        count += operation_count(step_at(batches->plan, i));
        if (position < count) return step_at(batches->plan, i);
    }
    return NULL;
}

static const struct plan_step *failed_step(const struct batches *batches)
{
    return step_of_operation(batches, response_number(&batches->objects->response, "position"));
}

/* A rehearsal ends with an operation whose condition cannot hold, so the cluster rolls the transaction back. That
 * operation names an object of the batch, so it needs no further permission. */
static bool send_batch(const struct batches *batches, bool rehearses)
{
    struct objects *objects = batches->objects;
    struct buffer body = {0};
    buffer_add_text(&body, "{\"then\":[");
    for (size_t i = batches->start; i < batches->end; i++) {
        if (i > batches->start) buffer_add_byte(&body, ',');
        add_step(batches, step_at(batches->plan, i), &body);
    }
    if (rehearses) {
        const struct plan_step *first = step_at(batches->plan, batches->start);
        buffer_add_byte(&body, ',');
        if (first->record.key.size) {
            ownership_write(&(struct ownership){.key = first->record.key, .revision = FIELD_SIGNED_MAX}, true,
                            &body);
        } else {
            open_operation(objects->arena, first, false, &body);
            buffer_printf(&body, ",\"if_match\":%lld}", (long long)FIELD_SIGNED_MAX);
        }
    }
    buffer_add_text(&body, "]}");
    struct request request = {
        .method = "POST", .target = "/v1/txn", .body = buffer_slice(&body), .idempotent = rehearses};
    bool committed = client_send(objects->client, &request, &objects->response);
    buffer_free(&body);
    if (!rehearses) return committed;
    return has_code(&objects->response, "txn_refused") && !failed_step(batches);
}

static size_t batch_end(const struct batches *batches)
{
    size_t end = batches->start;
    for (size_t bytes = 0; end < batches->count && end - batches->start < batches->steps_max; end++) {
        bytes += step_at(batches->plan, end)->body.size;
        if (bytes > BATCH_BYTES && end > batches->start) break;
    }
    return end;
}

static void print_steps(const struct batches *batches, size_t start, size_t end)
{
    for (size_t i = start; i < end; i++) {
        const struct plan_step *step = step_at(batches->plan, i);
        if (step->report.size) printf("%.*s", SLICE_ARGS(step->report));
        if (step->note.size && !step->record_only)
            cli_message(batches->objects->args, "%.*s", SLICE_ARGS(step->note));
    }
}

static bool send_all(struct batches *batches, bool rehearses)
{
    const struct response *response = &batches->objects->response;
    for (batches->start = 0; batches->start < batches->count; batches->start = batches->end) {
        batches->end = batch_end(batches);
        if (!send_batch(batches, rehearses)) return false;
        if (rehearses) continue;
        print_steps(batches, batches->start, batches->end);
        /* All other warnings were printed with their lines when the file was read. */
        if (batches->warned || !strstr(response_string(response, "warning"), CONFIGURATION_EXPIRY_WARNING))
            continue;
        cli_message(batches->objects->args, "warning: %s", CONFIGURATION_EXPIRY_WARNING);
        batches->warned = true;
    }
    return true;
}

/* Also finds a size at which the cluster accepts every batch. */
static bool rehearse(struct batches *batches)
{
    while (!send_all(batches, true)) {
        batches->steps_max = (batches->end - batches->start) / 2;
        if (!batches->steps_max || !has_code(&batches->objects->response, "budget_exceeded")) return false;
    }
    return true;
}

/* Returns true if the cluster has rejected a doubtful value, in a field such as "then[2].backoff". */
static bool report_doubts(const struct batches *batches)
{
    struct slice field = slice_text(response_string(&batches->objects->response, "field"));
    const struct plan_step *step = NULL;
    uint64_t position;
    if (slice_is(slice_take_until(&field, '['), "then") &&
        number_from_text(slice_take_until(&field, ']'), &position) && slice_take_any(&field, "."))
        step = step_of_operation(batches, position);
    return declarations_report_doubts(batches->declarations, step ? step->declaration : NULL, field);
}

static int report_failure(const struct batches *batches)
{
    const struct response *response = &batches->objects->response;
    const char *code = json_string_value(table_value(response->json, "refused.0.code"));
    const char *detail = json_string_value(table_value(response->json, "refused.0.detail"));
    const struct plan_step *step = failed_step(batches);
    if (report_doubts(batches)) return cli_exit_code(batches->objects->args, response);
    if (!code || !step) return cli_failed(batches->objects->args, response);
    const char *kind = section_names[step->section].singular;
    if (!detail) detail = code;
    if (strcmp(code, "precondition_failed") == 0)
        detail = "another client has just changed it or its owner; run the command again";
    if (step->declaration)
        document_report(step->declaration->document, step->declaration->source->line, "%s %.*s: %s", kind,
                        SLICE_ARGS(step->name), detail);
    else
        cli_message(batches->objects->args, "cannot prune the %s %.*s: %s", kind, SLICE_ARGS(step->name),
                    detail);
    if (strcmp(code, "forbidden") == 0) return EXIT_DENIED;
    return strcmp(code, "senseless") == 0 ? EXIT_USAGE : EXIT_REJECTED;
}

int transactions_preview(const struct plan *plan, struct objects *objects, struct declarations *declarations)
{
    struct batches batches = {objects, plan, declarations, count_of(&plan->changes),
                              .steps_max = BATCH_STEPS};
    print_steps(&batches, 0, batches.count + count_of(&plan->renewals));
    if (plan->blocked) return EXIT_REJECTED;
    if (rehearse(&batches)) return EXIT_DONE;
    if (objects->response.status != 401 && objects->response.status != 403) return report_failure(&batches);
    cli_message(objects->args, "the cluster has not checked these changes, because you may not make them");
    return EXIT_DONE;
}

int transactions_commit(const struct plan *plan, struct objects *objects, struct declarations *declarations)
{
    struct batches batches = {objects, plan, declarations,
                              count_of(&plan->changes) + count_of(&plan->renewals), .steps_max = BATCH_STEPS};
    bool rehearsed = !plan->blocked && rehearse(&batches);
    if (rehearsed && send_all(&batches, false)) return EXIT_DONE;
    int code = plan->blocked ? EXIT_REJECTED : report_failure(&batches);
    if (rehearsed && (batches.start || code == EXIT_NO_RESPONSE))
        cli_message(objects->args,
                    "some changes may have been made; fix the cause, and run the command again to finish");
    else
        cli_message(objects->args, "nothing was changed");
    return code;
}
