/* A primitive that the product does not have, as somebody would add it: this file in lib/coord/primitive, and
 * its line in the list. People enter a quorum; when as many are there as it is for, it is open. A lease
 * holds each place: whose lease ends, leaves.
 *
 * Rows:  'J' name 0 -> quorum_row    on leases hang: name 0 */
#include "coord/lease/lease.h"

#include "base/check.h"
#include "coord/store/key.h"

enum { QUORUM_CODE = 99, KEY_QUORUM = 'J' };

extern const struct primitive quorum_primitive;

struct quorum_args {
    struct slice name;
    uint64_t parties, lease;
};
struct quorum_row {
    uint64_t parties, inside;
};
struct quorum_view {
    struct slice name;
    uint64_t parties, inside;
    bool open;
};

static const struct field enter_fields[] = {
    FIELD(1, NAME, quorum_args, name, "name", .flags = FIELD_REQUIRED, .max = 255),
    FIELD(2, UINT, quorum_args, parties, "parties", .min = 1, .max = 100, .initial = 2),
    FIELD(3, LEASE, quorum_args, lease, "lease", .flags = FIELD_REQUIRED),
};
static const struct record enter_args = RECORD("quorum_enter", quorum_args, enter_fields);
static const struct field get_fields[] = {
    FIELD(1, NAME, quorum_args, name, "name", .flags = FIELD_REQUIRED, .max = 255),
};
static const struct record get_args = RECORD("quorum_get", quorum_args, get_fields);

static const struct field row_fields[] = {
    FIELD(1, UINT, quorum_row, parties, "parties"),
    FIELD(2, UINT, quorum_row, inside, "inside"),
};
static const struct record row_record = RECORD("quorum_row", quorum_row, row_fields);

static const struct field view_fields[] = {
    FIELD(1, TEXT, quorum_view, name, "name"),
    FIELD(2, UINT, quorum_view, parties, "parties"),
    FIELD(3, UINT, quorum_view, inside, "inside"),
    FIELD(4, BOOL, quorum_view, open, "open"),
};
static const struct record view_record = RECORD("quorum", quorum_view, view_fields);

static struct key row_key(struct slice name)
{
    struct key key = key_of((enum key_kind)KEY_QUORUM);
    key_name(&key, name);
    return key;
}

static void answer(struct apply *apply, struct slice name, const struct quorum_row *row)
{
    struct quorum_view *view = arena_alloc(apply->arena, sizeof *view);
    *view = (struct quorum_view){name, row->parties, row->inside, row->inside >= row->parties};
    apply_answer(apply, OUTCOME_OK, &view_record, view);
}

static void enter(struct apply *apply, const void *data)
{
    const struct quorum_args *args = data;
    struct quorum_row row = {0};
    struct lease_row lease;
    struct key key = row_key(args->name);
    if (!lease_get(apply, args->lease, &lease)) {
        apply_answer(apply, OUTCOME_LEASE_NOT_FOUND, NULL, NULL);
        return;
    }
    row_get(apply, key_slice(&key), &row_record, &row);
    row.parties = args->parties;
    row.inside++;
    row_put(apply, key_slice(&key), &row_record, &row);
    lease_attach(apply, args->lease, QUORUM_CODE, slice_skip(key_slice(&key), 1));
    answer(apply, args->name, &row);
}

static void get(struct apply *apply, const void *data)
{
    const struct quorum_args *args = data;
    struct quorum_row row = {0};
    struct key key = row_key(args->name);
    row_get(apply, key_slice(&key), &row_record, &row);
    answer(apply, args->name, &row);
}

static void lease_ended(struct apply *apply, uint64_t lease, struct slice what, enum end_reason reason)
{
    (void)lease, (void)reason;
    struct quorum_row row;
    struct key key = row_key(slice_of(what.data, what.size - 1));
    CHECK(row_get(apply, key_slice(&key), &row_record, &row));
    row.inside--;
    row_put(apply, key_slice(&key), &row_record, &row);
}

static const struct operation operations[] = {
    {.code = 9901,
     .name = "quorum.enter",
     .method = "POST",
     .path = "/v1/quorums/{name}/enter",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS,
     .effect = EFFECT_STARTS,
     .args = &enter_args,
     .result = &view_record,
     .apply = enter,
     .about = "Takes a place in a quorum."},
    {.code = 9902,
     .name = "quorum.get",
     .method = "GET",
     .path = "/v1/quorums/{name}",
     .kind = OPERATION_QUERY,
     .args = &get_args,
     .result = &view_record,
     .apply = get,
     .about = "Who is there."},
};

const struct primitive quorum_primitive = {
    .name = "quorum",
    .code = QUORUM_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .lease_ended = lease_ended,
};
