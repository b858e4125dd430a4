#include "coord/access/access_admins.h"

#include "coord/lease/lease.h"

static const struct field report_fields[] = {
    FIELD(1, UINT, node_admins, node, "node", .about = "The ID of the node."),
    FIELD(2, BYTES, node_admins, ids, "ids", .max = ADMIN_IDS_SIZE,
          .about = "The IDs of the admin tokens that the node accepts, concatenated."),
};
const struct record node_admins_record = RECORD("node_admins", node_admins, report_fields);

struct admins_row {
    struct list reports; /* struct node_admins, of the nodes that have an admin token */
    bool replaced;       /* At some time a token that had been reported disappeared from all reports. */
};
static const struct field row_fields[] = {
    FIELD(1, LIST, admins_row, reports, "reports", .record = &node_admins_record),
    FIELD(2, BOOL, admins_row, replaced, "replaced"),
};
static const struct record row_record = RECORD("admins_row", admins_row, row_fields);

static struct key row_key(void)
{
    return key_with(KEY_ACCESS, SLICE("a"));
}

static bool load(struct apply *apply, struct admins_row *row)
{
    struct key key = row_key();
    *row = (struct admins_row){0};
    return row_get(apply, key_slice(&key), &row_record, row);
}

static bool is_running(struct apply *apply, uint64_t node)
{
    struct lease_row session;
    return lease_get(apply, lease_session_of(apply->rows, node), &session);
}

bool admin_ids_contain(struct slice ids, struct slice id)
{
    for (size_t at = 0; at + ADMIN_ID_SIZE <= ids.size; at += ADMIN_ID_SIZE)
        if (slice_equal(slice_of(ids.data + at, ADMIN_ID_SIZE), id)) return true;
    return false;
}

static bool any_reports(struct list reports, struct slice id)
{
    const struct node_admins *items = reports.items;
    for (size_t i = 0; i < reports.count; i++)
        if (admin_ids_contain(items[i].ids, id)) return true;
    return false;
}

static bool loses_a_token(struct list before, struct list after)
{
    const struct node_admins *items = before.items;
    for (size_t i = 0; i < before.count; i++)
        for (size_t at = 0; at + ADMIN_ID_SIZE <= items[i].ids.size; at += ADMIN_ID_SIZE)
            if (!any_reports(after, slice_of(items[i].ids.data + at, ADMIN_ID_SIZE))) return true;
    return false;
}

/* A report with tokens also removes the reports of stopped nodes. Those nodes report again if they return. */
void access_admins_report(struct apply *apply, const void *args)
{
    const struct node_admins *report = args;
    struct key key = row_key();
    struct admins_row row;
    load(apply, &row);
    const struct node_admins *before = row.reports.items;
    struct node_admins *after = arena_alloc(apply->arena, (row.reports.count + 1) * sizeof *after);
    struct list reports = {after, 0};
    for (size_t i = 0; i < row.reports.count; i++)
        if (before[i].node != report->node && (!report->ids.size || is_running(apply, before[i].node)))
            after[reports.count++] = before[i];
    if (report->ids.size) after[reports.count++] = *report;
    row.replaced |= loses_a_token(row.reports, reports);
    row.reports = reports;
    row_put(apply, key_slice(&key), &row_record, &row);
    access_changed(apply);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

bool access_admins_reported(struct apply *apply, const struct node_admins *report)
{
    struct admins_row row;
    load(apply, &row);
    const struct node_admins *reports = row.reports.items;
    for (size_t i = 0; i < row.reports.count; i++)
        if (reports[i].node == report->node) return slice_equal(reports[i].ids, report->ids);
    return !report->ids.size;
}

bool access_admin_is_accepted(struct apply *apply, struct slice id)
{
    struct admins_row row;
    if (!load(apply, &row)) return true;
    if (!id.size) return !row.replaced;
    const struct node_admins *reports = row.reports.items;
    bool any_running = false;
    for (size_t i = 0; i < row.reports.count; i++) {
        if (!is_running(apply, reports[i].node)) continue;
        if (admin_ids_contain(reports[i].ids, id)) return true;
        any_running = true;
    }
    return !any_running && any_reports(row.reports, id);
}
