#include "coordd/cli/settings/plan.h"

#include "base/blake2b.h"
#include "base/map.h"
#include "coord/codec/number_text.h"
#include "coord/codec/record_field.h"
#include "coord/primitive/schedule/schedule.h"
#include "coordd/cli/settings/merge.h"
#include "coordd/cli/settings/values.h"
#include "coordd/cli/table.h"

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

/* --- declared objects --- */

/* Whether a PUT that omits the setting leaves it as it is. */
static bool is_kept(struct arena *arena, const struct field *field, struct slice view)
{
    if (field->type == FIELD_CHOICE && !field->initial) return !value_is_override(arena, field, view);
    return strcmp(field->name, "paused") == 0 && view_has(arena, view, "paused_by_operator");
}

static void report_setting(const struct objects *objects, const struct declaration *declaration,
                           const struct field *field, struct slice view, struct buffer *report)
{
    struct arena *arena = objects->arena;
    const struct setting *put = &declaration->put;
    bool given = declaration_sets(declaration, field);
    if (!value_is_setting(field) || (!given && (!view.size || is_kept(arena, field, view)))) return;
    struct slice wanted = value_in_args(arena, field, put->data), current = {0};
    const char *note = "";
    if (view.size) {
        current = value_in_view(arena, field, view);
        bool can_override = (field->flags & FIELD_DEFAULTED) && field->initial &&
                            values_equal(arena, wanted, value_default(arena, field));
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
    step.record = (struct ownership){0};
    buffer_add(&plan->changes, &step, sizeof step);
    memmove(plan->changes.data + sizeof step, plan->changes.data, size);
    memcpy(plan->changes.data, &step, sizeof step);
}

/* `merged` is the declaration that is sent, and step->declaration is the one in the file. */
static void mention_kept_states(const struct objects *objects, const struct plan_step *step,
                                const struct declaration *merged, struct slice view)
{
    static const char *const states[] = {"paused", "draining"};
    struct arena *arena = objects->arena;
    for (size_t i = 0; view.size && i < sizeof states / sizeof *states; i++) {
        const struct field *field = record_field(merged->put.record, slice_text(states[i]));
        if (!field || !view_has(arena, view, states[i]) || declaration_sets(step->declaration, field))
            continue;
        if (declaration_sets(merged, field) ? slice_is(value_in_args(arena, field, merged->put.data), "true")
                                            : is_kept(arena, field, view))
            cli_message(objects->args, "the %s %.*s stays %s; to resume it, set %s: false",
                        section_names[step->section].singular, SLICE_ARGS(step->name), states[i], states[i]);
    }
}

static bool read_identity(struct plan *plan, struct objects *objects)
{
    if (plan->knows_identity) return true;
    struct buffer target = {0};
    buffer_add_text(&target, "/v1/auth/me");
    if (!objects_fetch(objects, &target)) return false;
    if (view_has(objects->arena, json_trim(buffer_slice(&objects->response.body)), "access_control"))
        plan->identity =
            arena_copy(objects->arena, slice_text(response_string(&objects->response, "identity")));
    plan->knows_identity = true;
    return true;
}

enum rights { RIGHTS_UNUSED, RIGHTS_UNKNOWN, RIGHTS_VALID, RIGHTS_LOST };

/* Also sets the note that applies if the step sets the object. */
static enum rights inspect_rights(const struct plan *plan, struct arena *arena, struct slice view,
                                  struct plan_step *step)
{
    if (!plan->identity.size) return RIGHTS_UNUSED;
    struct slice list = json_member(view, "rights", arena), by = json_member(view, "by", arena);
    enum rights rights = RIGHTS_UNKNOWN;
    if (slice_starts_with(list, SLICE("[{"))) {
        struct slice inside = json_inside(list), item;
        json_next(&inside, NULL, &item);
        rights = view_has(arena, item, "valid") ? RIGHTS_VALID : RIGHTS_LOST;
        if (!by.size) by = json_member(item, "identity", arena);
    }
    by = slice_starts_with(by, SLICE("\"")) ? json_unquote(by, arena) : SLICE("");
    if (!slice_equal(by, plan->identity))
        step->note = arena_printf(arena, "applying gives the %s %.*s the permissions of %.*s%s%.*s",
                                  section_names[step->section].singular, SLICE_ARGS(step->name),
                                  SLICE_ARGS(plan->identity), by.size ? " instead of " : "", SLICE_ARGS(by));
    return rights;
}

static bool check_owner(const struct plan *plan, const struct plan_step *step)
{
    const struct ownership *record = &step->record;
    const struct declaration *declaration = step->declaration;
    if (!record->revision || slice_is(record->owner, plan->owner)) return true;
    if (!record->owner.size)
        return document_report(declaration->document, declaration->source->line,
                               "the key %.*s is not an ownership record that this version can read; upgrade "
                               "coordd, or delete the key",
                               SLICE_ARGS(record->key));
    return document_report(declaration->document, declaration->source->line,
                           "%s %.*s belongs to the owner %.*s; to transfer it, remove it from that owner's "
                           "files and delete the key %.*s",
                           section_names[step->section].singular, SLICE_ARGS(step->name),
                           SLICE_ARGS(record->owner), SLICE_ARGS(record->key));
}

/* Completes the step's body and `merged` with the settings that the owner keeps or resets. */
static bool merge(struct arena *arena, struct plan_step *step, struct slice view, struct declaration *merged)
{
    if (!view.size || step->section == SECTION_QUOTAS) return true; /* A quota has no optional settings. */
    struct document_value *source = arena_alloc(arena, sizeof *source);
    step->body = merge_body(step->section, step->declaration, step->record.settings, view);
    *source = (struct document_value){.key = step->name, .json = step->body, .line = merged->source->line};
    merged->source = source;
    if (!number_from_text(json_member(view, "revision", arena), &step->if_match)) step->if_match = 0;
    return declaration_parse(step->section, merged, false);
}

static void update_record(const struct plan *plan, struct plan_step *step, bool exists, struct buffer *report)
{
    struct ownership *record = &step->record;
    struct slice settings = merge_owned_settings(step->declaration);
    if (exists && !record->revision)
        buffer_printf(report, "    # adopted by the owner %s\n", plan->owner);
    else if (step->record_only && !slice_equal(settings, record->settings))
        buffer_printf(report, "    # the owner now applies %.*s\n", SLICE_ARGS(settings));
    record->owner = slice_text(plan->owner);
    record->settings = settings;
}

static void compare(struct plan *plan, struct objects *objects, struct plan_step step,
                    const struct declaration *merged, struct slice view, enum rights rights)
{
    const struct setting *put = &merged->put;
    struct buffer report = {0};
    begin_report(&report, view.size ? '~' : '+', &step);
    size_t heading = report.size;
    for (size_t i = 0; i < put->record->field_count; i++)
        report_setting(objects, merged, &put->record->fields[i], view, &report);
    if (plan->owner && rights == RIGHTS_LOST)
        buffer_add_text(&report, "    # its credential has lost access\n");
    bool differs = !view.size || report.size > heading;
    bool renews = plan->owner ? rights == RIGHTS_UNKNOWN : declaration_target(step.section, merged).size != 0;
    step.record_only = !differs && !renews;
    if (differs && step.section == SECTION_SCHEDULES) report_times(put->data, &report);
    if (differs && step.section == SECTION_QUOTAS && view.size && plan->changes.size)
        release_paths(plan, objects->arena, step, view);
    if (plan->owner) update_record(plan, &step, view.size != 0, &report);
    if (differs || report.size > heading) {
        add_change(plan, objects->arena, step, &report);
    } else {
        plan->unchanged++;
        if (renews) buffer_add(&plan->renewals, &step, sizeof step);
    }
    buffer_free(&report);
}

static bool declare(struct plan *plan, struct objects *objects, struct plan_step step, struct slice view)
{
    enum section section = step.section;
    const struct declaration *declaration = step.declaration;
    struct declaration merged = *declaration;
    if (plan->owner && !(check_owner(plan, &step) && merge(objects->arena, &step, view, &merged))) {
        plan->blocked = true;
        return true;
    }
    enum rights rights = RIGHTS_UNUSED;
    if (view.size && declaration_target(section, &merged).size) {
        if (!read_identity(plan, objects)) return false;
        rights = inspect_rights(plan, objects->arena, view, &step);
    }
    /* A dead_letter that another client has set is no reason to give the queue the caller's permissions. */
    if (!declaration_target(section, declaration).size) rights = RIGHTS_UNUSED;
    plan->schedules_created += section == SECTION_SCHEDULES && !view.size;
    mention_kept_states(objects, &step, &merged, view);
    compare(plan, objects, step, &merged, view, rights);
    return true;
}

/* --- pruning --- */

/* Returns why the object must not be deleted without force, or NULL. A queue is created again on first use, so
 * deleting it would also undo a pause. */
static const char *protection(struct arena *arena, enum section section, struct slice view)
{
    static const char *const tasks[] = {"length", "claimed", "done", "dead", "cancelled", "expired"};
    if (section == SECTION_GROUPS && (view_has(arena, view, "alive") || view_has(arena, view, "suspect")))
        return "has live members";
    if (section != SECTION_QUEUES) return NULL;
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
        if (view_has(arena, view, tasks[i])) return "has tasks";
    return view_has(arena, view, "paused") || view_has(arena, view, "draining") ? "is paused or draining"
                                                                                : NULL;
}

static void prune(struct plan *plan, struct objects *objects, struct plan_step step, struct slice view)
{
    enum section section = step.section;
    if (!view.size && !plan->owner) return;
    step.record_only = !view.size;
    if (view.size) step.body = objects_body(objects->arena, section, view, 0);
    plan->schedules_deleted += section == SECTION_SCHEDULES && view.size;
    struct buffer report = {0};
    const char *why = view.size ? protection(objects->arena, section, view) : NULL;
    begin_report(&report, '-', &step);
    if (!view.size) buffer_add_text(&report, "    # only its ownership record was left\n");
    if (why) buffer_printf(&report, "    # %s\n", why);
    if (why && !plan->force) {
        cli_message(objects->args,
                    "cannot prune the %s %.*s, which %s; declare it in the file, or add --force",
                    section_names[section].singular, SLICE_ARGS(step.name), why);
        plan->blocked = true;
    }
    add_change(plan, objects->arena, step, &report);
    buffer_free(&report);
}

/* Appends a step for each object that may have to be pruned. */
static bool list_undeclared(const struct plan *plan, struct objects *objects,
                            const struct declarations *declarations, enum section section,
                            struct buffer *steps)
{
    struct map used = {0};
    for (enum section other = 0; other < SECTIONS; other++)
        for (struct declaration *each = declarations->first[other]; each; each = each->next) {
            struct slice target = declaration_target(other, each);
            if (other == section) map_put(&used, blake2b_number(each->source->key) | 1, each);
            if (section == SECTION_QUEUES && target.size) map_put(&used, blake2b_number(target) | 1, each);
        }
    struct list names;
    struct buffer owned = {0};
    bool read;
    if (plan->owner) {
        /* A caller needs no permission for the records of a kind that its files do not use. */
        read = ownership_list(objects, section, plan->prune, plan->owner, &owned) ||
               (objects->response.status == 403 && !declarations->has_section[section]);
        names = (struct list){owned.data, owned.size / sizeof(struct slice)};
    } else {
        read = objects_list(objects, section, plan->prune, &names);
    }
    for (size_t i = 0; read && i < names.count; i++) {
        struct slice name = ((const struct slice *)names.items)[i];
        struct plan_step step = {.section = section, .deletes = true, .name = name};
        if (!map_get(&used, blake2b_number(name) | 1)) buffer_add(steps, &step, sizeof step);
    }
    buffer_free(&owned);
    map_free(&used);
    return read;
}

/* --- the whole plan --- */

static bool read_records(struct objects *objects, struct plan_step *steps, size_t count)
{
    for (size_t i = 0; i < count; i++)
        ownership_request(objects, steps[i].section, steps[i].name, &steps[i].record);
    for (size_t i = 0; i < count; i++)
        if (!ownership_take(objects, &steps[i].record)) return false;
    return true;
}

/* An object can change its owner after it was listed. */
static bool is_spared(const struct plan *plan, const struct plan_step *step)
{
    return step->deletes && plan->owner && !slice_is(step->record.owner, plan->owner);
}

/* The records are read before the objects, so that the condition on a record detects any apply since either read. */
static bool decide(struct plan *plan, struct objects *objects, struct plan_step *steps, size_t count)
{
    if (plan->owner && !read_records(objects, steps, count)) return false;
    for (size_t i = 0; i < count; i++)
        if (!is_spared(plan, &steps[i])) objects_request(objects, steps[i].section, steps[i].name);
    for (size_t i = 0; i < count; i++) {
        struct slice view;
        if (is_spared(plan, &steps[i])) continue;
        if (!objects_take(objects, &view)) return false;
        if (steps[i].deletes)
            prune(plan, objects, steps[i], view);
        else if (!declare(plan, objects, steps[i], view))
            return false;
    }
    return true;
}

static bool plan_section(struct plan *plan, struct objects *objects, const struct declarations *declarations,
                         enum section section)
{
    struct buffer steps = {0};
    bool prunes = plan->prune && (plan->owner || declarations->has_section[section]);
    bool read = !prunes || list_undeclared(plan, objects, declarations, section, &steps);
    for (const struct declaration *each = declarations->first[section]; each; each = each->next) {
        struct plan_step step = {
            .section = section, .name = each->source->key, .body = each->source->json, .declaration = each};
        buffer_add(&steps, &step, sizeof step);
    }
    read = read && decide(plan, objects, (void *)steps.data, steps.size / sizeof(struct plan_step));
    buffer_free(&steps);
    return read;
}

/* Only schedules have a maximum count. A rehearsal cannot check it, because it rolls each transaction back. */
static bool check_schedule_count(struct plan *plan, const struct objects *objects, size_t count)
{
    if (count <= SCHEDULES_MAX) return true;
    cli_message(objects->args,
                "the cluster would have at least %zu schedules, but the limit is %d; declare fewer, or "
                "delete unused ones",
                count, SCHEDULES_MAX);
    plan->blocked = true;
    return false;
}

bool plan_build(struct plan *plan, struct objects *objects, const struct declarations *declarations)
{
    if (!check_schedule_count(plan, objects, declarations->by_name[SECTION_SCHEDULES].count)) return true;
    for (enum section section = 0; section < SECTIONS; section++)
        if (!plan_section(plan, objects, declarations, section)) return false;
    if (plan->schedules_created <= plan->schedules_deleted) return true;
    struct list existing;
    if (!objects_list(objects, SECTION_SCHEDULES, "", &existing)) return objects->response.status == 403;
    check_schedule_count(plan, objects, existing.count + plan->schedules_created - plan->schedules_deleted);
    return true;
}
