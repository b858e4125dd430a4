#include "coordd/watch/roster_events.h"

#include "coord/primitive/group/operations/group_view.h"
#include "coord/primitive/group/operations/member_load.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"

static void write_event(struct roster_writer *writer, const char *type, const struct discovered *subject,
                        const struct record *shape, const void *data)
{
    struct apply *apply = writer->apply;
    struct slice group = subject->selection.group;
    struct event event = {.revision = apply->index, .time_ms = apply->time_ms, .shape = shape, .data = data};
    event.path = subject->id.size ? member_path(apply, group, subject->id)
                                  : access_path(apply->arena, GROUPS_PATH, group);
    send_text(writer->watches, apply->arena, &event, type, true, writer->form, &writer->text);
}

void roster_write_list(struct roster_writer *writer)
{
    struct discovered subject = {.selection = writer->roster->selection};
    write_event(writer, "list", &subject, &discovered_record, &subject);
}

void roster_write_entry(struct roster_writer *writer, const struct roster_entry *entry)
{
    struct arena mark = *writer->apply->arena;
    struct discovered subject = {.selection = writer->roster->selection, .id = entry->by_name.key};
    struct group group;
    struct member member;
    subject.selection.group = slice_take_until(&subject.id, 0);
    group_load(&group, writer->apply, subject.selection.group);
    bool exists = subject.id.size ? member_find(&group, subject.id, &member) : group.exists;
    if (!exists || !roster_lists(writer->roster, entry)) {
        write_event(writer, "withdrawn", &subject, &discovered_record, &subject);
    } else if (!subject.id.size) {
        struct ranked_group ranked = {group.name, group.config.panic_percent};
        write_event(writer, "group", &subject, &ranked_group_record, &ranked);
    } else if (roster_is_of_all(writer->roster)) {
        struct ranked_member ranked = {group.name, member, entry->standing + 1U};
        write_event(writer, "member", &subject, &ranked_member_record, &ranked);
    } else {
        subject.member = member_view_unreported(&group, &member);
        write_event(writer, "serving", &subject, &discovered_record, &subject);
    }
    arena_rewind(writer->apply->arena, mark);
}

uint64_t roster_write_reports(struct roster_writer *writer, enum report_kind kind, uint64_t position,
                              size_t max_bytes)
{
    enum { EVENT_MEMBERS = 256 };
    struct arena mark = *writer->apply->arena;
    const struct roster *roster = writer->roster;
    struct member_load *members = arena_alloc(writer->apply->arena, EVENT_MEMBERS * sizeof *members);
    struct member_loads loads = {.selection = roster->selection, .members = {members, 0}, .reset = !position};
    for (size_t bytes = 0; loads.members.count < EVENT_MEMBERS && bytes < max_bytes;) {
        const struct roster_report *report = roster_report_after(roster, kind, position);
        position = report ? report->position : roster->report_position[kind];
        if (!report) break;
        members[loads.members.count++] = report->value;
        bytes += (kind == REPORT_LOAD ? member_load_bytes : member_heartbeat_bytes)(&report->value);
    }
    struct discovered subject = {.selection = roster->selection};
    if (kind == REPORT_LOAD)
        write_event(writer, "load", &subject, &member_loads_record, &loads);
    else if (loads.members.count)
        write_event(writer, "heartbeat", &subject, &member_heartbeats_record, &loads);
    arena_rewind(writer->apply->arena, mark);
    return position;
}
