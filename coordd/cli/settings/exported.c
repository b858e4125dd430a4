#include "coordd/cli/settings/exported.h"

#include "base/json_read.h"
#include "coord/codec/needs.h"
#include "coord/primitive/schedule/schedule.h"
#include "coordd/cli/settings/declarations.h"

#include <time.h>

/* Another cluster would reject a schedule that can no longer run. With `start`, its first run is in the past too. */
static bool reports_ended(struct objects *objects, const struct schedule_config *config, struct slice view)
{
    if (!config || config->start_ms || !config->end_ms || config->end_ms / 1000 > (uint64_t)time(NULL) ||
        !slice_is(json_member(view, "next", objects->arena), "null"))
        return false;
    cli_message(objects->args, "the export omits the schedule %.*s, which has ended",
                SLICE_ARGS(config->schedule));
    return true;
}

/* Returns the positions of the settings that another cluster would reject. */
static uint64_t report_ineffective(struct objects *objects, enum section section, struct slice name,
                                   const void *args)
{
    const struct record *record = section_operation(section, "put")->args;
    uint64_t positions = 0;
    for (size_t i = 0; args && i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (!field->needs || !needs_complaint(record, field, args, objects->arena).size) continue;
        cli_message(objects->args, "the export omits %s of the %s %.*s, because it has no effect",
                    field->name, section_names[section].singular, SLICE_ARGS(name));
        positions |= (uint64_t)1 << i;
    }
    return positions;
}

static void export_object(struct objects *objects, enum section section, struct slice name, struct slice view,
                          const void *args, struct buffer *out)
{
    static const char *const states[] = {"paused", "draining"};
    struct slice body =
        objects_body(objects->arena, section, view, report_ineffective(objects, section, name, args));
    json_escape_controls(
        json_member(view, section_operation(section, "put")->args->fields[0].name, objects->arena), out);
    buffer_printf(out, ": %.*s", SLICE_ARGS(body));
    for (size_t i = 0; i < sizeof states / sizeof *states; i++)
        if (json_member(body, states[i], objects->arena).size)
            cli_message(objects->args,
                        "the %s %.*s is %s; remove that line unless every apply should restore this state",
                        section_names[section].singular, SLICE_ARGS(name), states[i]);
}

bool exported_write(struct objects *objects, const char *prefix, struct buffer *out)
{
    size_t sections = 0, denied = 0;
    for (enum section section = 0; section < SECTIONS; section++) {
        struct list names;
        if (!objects_list(objects, section, prefix, &names)) {
            if (objects->response.status != 403 || ++denied == SECTIONS) return false;
            cli_message(objects->args, "the export omits the %s, which you may not read",
                        section_names[section].plural);
            continue;
        }
        size_t count = 0;
        buffer_printf(out, "%s\n  \"%s\": {", sections++ ? "," : "{", section_names[section].plural);
        const struct slice *each = names.items;
        for (size_t i = 0; i < names.count; i++) objects_request(objects, section, each[i]);
        for (size_t i = 0; i < names.count; i++) {
            struct slice name = each[i], view;
            if (!objects_take(objects, &view)) return false;
            if (!view.size) continue;
            const void *args = declaration_args(objects->arena, section, name,
                                                objects_body(objects->arena, section, view, 0));
            if (section == SECTION_SCHEDULES && reports_ended(objects, args, view)) continue;
            buffer_add_text(out, count++ ? ",\n    " : "\n    ");
            export_object(objects, section, name, view, args, out);
        }
        buffer_add_text(out, count ? "\n  }" : "}");
    }
    buffer_add_text(out, "\n}\n");
    return true;
}
