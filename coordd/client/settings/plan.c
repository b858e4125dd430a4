#include "coordd/client/settings/plan.h"

#include "base/blake2b.h"
#include "base/map.h"
#include "coord/primitive/schedule/schedule.h"
#include "coordd/client/settings/values.h"
#include "coordd/client/table.h"

#include <time.h>

static void begin_report(struct buffer *report, char sign, const struct plan_step *step)
{
    char name[256];
    snprintf(name, sizeof name, "%.*s", SLICE_ARGS(step->name));
    buffer_printf(report, "%c %s ", sign, section_names[step->section].singular);
    table_add_text(report, name);
    buffer_add_byte(report, '\n');
}

static void add_change(struct plan *plan, struct arena *arena, struct plan_step step,
                       const struct buffer *report)
{
    step.report = arena_copy(arena, buffer_slice(report));
    buffer_add(&plan->changes, &step, sizeof step);
    plan->changed++;
}

/* Whether the view has a field that is true or a positive number. */
static bool has(struct arena *arena, struct slice view, const char *name)
{
    struct slice value = json_member(view, name, arena);
    return slice_is(value, "true") || (slice_starts_with_digit(value) && !slice_is(value, "0"));
}

/* --- declared objects --- */

/* Whether a PUT that omits the setting leaves it as it is. */
static bool is_kept(struct arena *arena, const struct field *field, struct slice view)
{
    if (field->type == FIELD_CHOICE && !field->initial) return !value_is_override(arena, field, view);
    return strcmp(field->name, "paused") == 0 && has(arena, view, "paused_by_operator");
}

static void report_setting(const struct objects *objects, const struct setting *put,
                           const struct field *field, struct slice view, struct buffer *report)
{
    struct arena *arena = objects->arena;
    bool given = put->given >> (field - put->record->fields) & 1;
    if (!value_is_setting(field) || (!given && (!view.size || is_kept(arena, field, view)))) return;
    struct slice wanted = value_in_args(arena, field, put->data), current = {0};
    const char *note = "";
    if (view.size) {
        current = value_in_view(arena, field, view);
        bool can_override = (field->flags & FIELD_DEFAULTED) && field->initial && !objects->lacks_overrides;
        if (values_equal(arena, current, wanted)) {
            if (!can_override || given == value_is_override(arena, field, view)) return;
            if (given) note = " (explicit)";
        }
    }
    buffer_printf(report, "    %s: ", field->name);
    if (current.size) {
        value_write(field, current, report);
        buffer_add_text(report, " -> ");
    }
    value_write(field, wanted, report);
    buffer_printf(report, "%s\n", given ? note : " (default)");
}

/* Shows the times on the clock of the schedule's time zone, in which the pattern was written. */
static void report_times(const struct schedule_config *config, struct buffer *report)
{
    struct schedule schedule = {.row.config = config};
    uint64_t ms = (uint64_t)time(NULL) * 1000;
    if (!config->cron.size || config->every_ms) return;
    for (size_t i = 0; i < SCHEDULE_UPCOMING && (ms = schedule_after(&schedule, ms)); i++) {
        time_t local = (time_t)(ms / 1000) + zone_offset(&schedule.zone, (int64_t)(ms / 1000));
        struct tm date;
        char text[64];
        strftime(text, sizeof text, "%a %Y-%m-%d %H:%M:%S", gmtime_r(&local, &date));
        buffer_printf(report, "    # due %s %.*s\n", text, SLICE_ARGS(zone_shown(config->time_zone)));
    }
}

/* Quotas cannot overlap even within a transaction, so a quota gives up its paths before another can take them. */
static void release_paths(struct plan *plan, struct arena *arena, struct plan_step step, struct slice view)
{
    if (values_equal(arena, json_member(view, "paths", arena), json_member(step.body, "paths", arena)))
        return;
    size_t size = plan->changes.size;
    step.deletes = true;
    buffer_add(&plan->changes, &step, sizeof step);
    memmove(plan->changes.data + sizeof step, plan->changes.data, size);
    memcpy(plan->changes.data, &step, sizeof step);
}

static bool declare(struct plan *plan, struct objects *objects, enum section section,
                    const struct declaration *declaration)
{
    const struct document_value *source = declaration->source;
    const struct setting *put = &declaration->put;
    struct plan_step step = {
        .section = section, .name = source->key, .body = source->json, .line = source->line};
    struct buffer report = {0};
    struct slice view;
    if (!objects_get(objects, section, step.name, &view)) return false;
    begin_report(&report, view.size ? '~' : '+', &step);
    size_t heading = report.size;
    for (size_t i = 0; i < put->record->field_count; i++)
        report_setting(objects, put, &put->record->fields[i], view, &report);
    if (!view.size || report.size > heading) {
        if (section == SECTION_SCHEDULES) report_times(put->data, &report);
        if (section == SECTION_QUOTAS && view.size && plan->changes.size)
            release_paths(plan, objects->arena, step, view);
        add_change(plan, objects->arena, step, &report);
    } else {
        plan->unchanged++;
        if (declaration_target(section, declaration).size) buffer_add(&plan->renewals, &step, sizeof step);
    }
    buffer_free(&report);
    return true;
}

/* --- pruning --- */

/* Returns why the object must not be deleted without force, or NULL. A queue is created again on first use, so
 * deleting it would also undo a pause. */
static const char *protection(struct arena *arena, enum section section, struct slice view)
{
    static const char *const tasks[] = {"length", "claimed", "done", "dead", "cancelled", "expired"};
    if (section == SECTION_GROUPS && (has(arena, view, "alive") || has(arena, view, "suspect")))
        return "has live members";
    if (section != SECTION_QUEUES) return NULL;
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
        if (has(arena, view, tasks[i])) return "has tasks";
    return has(arena, view, "paused") || has(arena, view, "draining") ? "is paused or draining" : NULL;
}

static bool prune_object(struct plan *plan, struct objects *objects, enum section section, struct slice name)
{
    struct slice view;
    if (!objects_get(objects, section, name, &view)) return false;
    if (!view.size) return true;
    struct plan_step step = {.section = section,
                             .deletes = true,
                             .name = name,
                             .body = objects_body(objects->arena, section, view)};
    struct buffer report = {0};
    const char *why = protection(objects->arena, section, view);
    begin_report(&report, '-', &step);
    if (why) buffer_printf(&report, "    # %s\n", why);
    if (why && !plan->force) {
        cli_message(objects->args,
                    "cannot prune the %s %.*s, which %s; declare it in the file, or add --force",
                    section_names[section].singular, SLICE_ARGS(name), why);
        plan->blocked = true;
    }
    add_change(plan, objects->arena, step, &report);
    buffer_free(&report);
    return true;
}

static bool prune(struct plan *plan, struct objects *objects, const struct declarations *declarations,
                  enum section section)
{
    struct map used = {0};
    for (enum section other = 0; other < SECTIONS; other++)
        for (struct declaration *each = declarations->first[other]; each; each = each->next) {
            struct slice target = declaration_target(other, each);
            if (other == section) map_put(&used, blake2b_number(each->source->key) | 1, each);
            if (section == SECTION_QUEUES && target.size) map_put(&used, blake2b_number(target) | 1, each);
        }
    struct list names;
    bool read = objects_list(objects, section, plan->prune, &names);
    for (size_t i = 0; read && i < names.count; i++) {
        struct slice name = ((const struct slice *)names.items)[i];
        if (!map_get(&used, blake2b_number(name) | 1)) read = prune_object(plan, objects, section, name);
    }
    map_free(&used);
    return read;
}

bool plan_build(struct plan *plan, struct objects *objects, const struct declarations *declarations)
{
    for (enum section section = 0; section < SECTIONS; section++) {
        if (plan->prune && declarations->has_section[section] && !prune(plan, objects, declarations, section))
            return false;
        for (const struct declaration *each = declarations->first[section]; each; each = each->next)
            if (!declare(plan, objects, section, each)) return false;
    }
    if (!plan->renewals.size) return true;
    if (!client_send(objects->client, &(struct request){.target = "/v1/auth/me"}, &objects->response))
        return false;
    if (objects->response.json &&
        !has(objects->arena, json_trim(buffer_slice(&objects->response.body)), "access_control"))
        plan->renewals.size = 0;
    return true;
}
