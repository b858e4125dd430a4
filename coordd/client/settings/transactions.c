#include "coordd/client/settings/transactions.h"

#include "coord/access/configuration_rights.h"
#include "coordd/client/table.h"

#include <jansson.h>

/* These leave a margin below the limits on the work of a transaction and on the size of a request. */
enum { BATCH_STEPS = 200, BATCH_BYTES = 512 * 1024 };

struct batches {
    struct objects *objects;
    const struct plan *plan;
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

/* A rehearsal ends with an operation whose condition cannot hold, so the cluster rolls the transaction back. That
 * operation names an object of the batch, so it needs no further permission. */
static bool send_batch(const struct batches *batches, bool rehearses)
{
    struct objects *objects = batches->objects;
    struct buffer body = {0};
    buffer_add_text(&body, "{\"then\":[");
    for (size_t i = batches->start; i < batches->end; i++) {
        const struct plan_step *step = step_at(batches->plan, i);
        bool can_force = step->section == SECTION_QUEUES || step->section == SECTION_GROUPS;
        if (i > batches->start) buffer_add_byte(&body, ',');
        open_operation(objects->arena, step, step->deletes, &body);
        buffer_add_text(&body, step->deletes && can_force && batches->plan->force ? ",\"force\":true}" : "}");
    }
    if (rehearses) {
        buffer_add_byte(&body, ',');
        open_operation(objects->arena, step_at(batches->plan, batches->start), false, &body);
        buffer_printf(&body, ",\"if_match\":%lld}", (long long)FIELD_SIGNED_MAX);
    }
    buffer_add_text(&body, "]}");
    struct request request = {
        .method = "POST", .target = "/v1/txn", .body = buffer_slice(&body), .idempotent = rehearses};
    bool committed = client_send(objects->client, &request, &objects->response);
    buffer_free(&body);
    if (!rehearses) return committed;
    return has_code(&objects->response, "txn_refused") &&
           response_number(&objects->response, "position") == batches->end - batches->start;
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

static void print_steps(const struct plan *plan, size_t start, size_t end)
{
    for (size_t i = start; i < end; i++)
        if (step_at(plan, i)->report.size) printf("%.*s", SLICE_ARGS(step_at(plan, i)->report));
}

static bool send_all(struct batches *batches, bool rehearses)
{
    const struct response *response = &batches->objects->response;
    for (batches->start = 0; batches->start < batches->count; batches->start = batches->end) {
        batches->end = batch_end(batches);
        if (!send_batch(batches, rehearses)) return false;
        if (rehearses) continue;
        print_steps(batches->plan, batches->start, batches->end);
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

static int report_failure(const struct batches *batches, const struct document *document)
{
    const struct response *response = &batches->objects->response;
    const char *code = json_string_value(table_value(response->json, "refused.0.code"));
    const char *detail = json_string_value(table_value(response->json, "refused.0.detail"));
    uint64_t position = response_number(response, "position");
    if (!code || position >= batches->end - batches->start) return cli_failed(document->args, response);
    const struct plan_step *step = step_at(batches->plan, batches->start + position);
    const char *kind = section_names[step->section].singular;
    if (!detail) detail = code;
    if (step->line)
        document_report(document, step->line, "%s %.*s: %s", kind, SLICE_ARGS(step->name), detail);
    else
        cli_message(document->args, "cannot prune the %s %.*s: %s", kind, SLICE_ARGS(step->name), detail);
    if (strcmp(code, "forbidden") == 0) return EXIT_DENIED;
    return strcmp(code, "senseless") == 0 ? EXIT_USAGE : EXIT_REJECTED;
}

int transactions_preview(const struct plan *plan, struct objects *objects, const struct document *document)
{
    struct batches batches = {objects, plan, count_of(&plan->changes), .steps_max = BATCH_STEPS};
    print_steps(plan, 0, batches.count);
    if (plan->blocked) return EXIT_REJECTED;
    if (rehearse(&batches)) return EXIT_DONE;
    if (objects->response.status != 401 && objects->response.status != 403)
        return report_failure(&batches, document);
    cli_message(objects->args, "the cluster has not checked these changes, because you may not make them");
    return EXIT_DONE;
}

int transactions_commit(const struct plan *plan, struct objects *objects, const struct document *document)
{
    struct batches batches = {objects, plan, count_of(&plan->changes) + count_of(&plan->renewals),
                              .steps_max = BATCH_STEPS};
    bool rehearsed = !plan->blocked && rehearse(&batches);
    if (rehearsed && send_all(&batches, false)) return EXIT_DONE;
    int code = plan->blocked ? EXIT_REJECTED : report_failure(&batches, document);
    if (rehearsed && (batches.start || code == EXIT_NO_RESPONSE))
        cli_message(objects->args, "some changes may have been made; run the command again to finish");
    else
        cli_message(objects->args, "nothing was changed");
    return code;
}
