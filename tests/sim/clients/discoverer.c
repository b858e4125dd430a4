/* Whenever a bookmark has the newest revision, the copy must equal the ranking of the checker's replica. */
#include "tests/sim/clients/discoverer.h"

#include "base/check.h"
#include "base/hash.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"
#include "tests/sim/clients/clients.h"

enum { GROUPS = 2, MEMBERS_MAX = 512, SEEDS_PER_RUN = 8, FIRST_SEED = 7 };
static const char *const names[GROUPS] = {"v", "w"};

struct copy {
    uint64_t revision;
    size_t counts[GROUPS];
    struct known {
        uint64_t id, token; /* `id` is a hash. */
    } members[GROUPS][MEMBERS_MAX];
};

static struct listener listener;
static struct copy complete, partial;
static uint64_t next_ms;

static struct known *find(size_t group, struct slice id)
{
    for (size_t i = 0; i < partial.counts[group]; i++)
        if (partial.members[group][i].id == hash_bytes(HASH_BEGIN, id)) return &partial.members[group][i];
    return NULL;
}

static void compare(struct apply *apply, size_t index)
{
    struct group group;
    struct member member;
    struct census census = {0};
    group_load(&group, apply, slice_text(names[index]));
    const struct key first = member_first(group.name, 0, SLICE(""));
    for (struct key from = first; member_next(&group, 0, &from, &member);) {
        if (member.timer_ms && member.timer_ms <= apply->time_ms)
            return; /* A probation may await its event. */
        census.of[member_standing(&member, apply->time_ms)]++;
    }
    unsigned serving = census_serving(&census, group.config.panic_percent);
    size_t count = 0;
    for (struct key from = first; member_next(&group, 0, &from, &member);) {
        if (!(serving & standing_bit(member_standing(&member, apply->time_ms)))) continue;
        const struct known *known = find(index, member.id);
        if (!known || known->token != member.token)
            sim_fail("discovery lacks the member %.*s of %s", SLICE_ARGS(member.id), names[index]);
        count++;
    }
    if (count != partial.counts[index]) sim_fail("discovery has surplus members of %s", names[index]);
    sim_trace("discovery has the %zu members of %s", count, names[index]);
}

static void take_bookmark(uint64_t revision)
{
    if (revision < complete.revision) sim_fail("discovery returns to an older revision");
    partial.revision = revision;
    complete = partial;
    if (revision != judge_last()) return;
    struct arena arena = {0};
    struct apply apply;
    apply_begin(&apply, judge_rows(), &arena, revision, 0, judge_time_ms());
    for (size_t i = 0; i < GROUPS; i++) compare(&apply, i);
    arena_free(&arena);
}

/* Returns what follows `before`, up to the next quotation mark. */
static struct slice text_after(struct slice line, const char *before)
{
    while (line.size && !slice_starts_with(line, slice_text(before))) line = slice_skip(line, 1);
    if (line.size) line = slice_skip(line, strlen(before));
    return slice_take_until(&line, '"');
}

static uint64_t number_after(struct slice line, const char *before)
{
    struct slice text = text_after(line, before);
    return slice_take_number(&text, 16);
}

static void take_line(struct listener *from, struct slice line)
{
    (void)from;
    struct slice type = text_after(line, "\"type\":\""), id = text_after(line, "\"id\":\"");
    size_t group = slice_is(text_after(line, "\"group\":\""), names[1]), *count = &partial.counts[group];
    struct known *known = find(group, id);
    if (known) *known = partial.members[group][--*count];
    if (slice_is(type, "bookmark")) take_bookmark(number_after(line, "\"revision\":"));
    if (slice_is(type, "list")) *count = 0;
    if (!slice_is(type, "serving")) return;
    CHECK(*count < MEMBERS_MAX);
    partial.members[group][(*count)++] =
        (struct known){hash_bytes(HASH_BEGIN, id), number_after(line, "\"token\":")};
}

static void ended(struct listener *from)
{
    (void)from;
    partial = complete;
    next_ms = world.now_ms + draw(3000);
}

void discoverer_open(void)
{
    if (world.seed % SEEDS_PER_RUN != FIRST_SEED) return;
    listener = (struct listener){.who = new_name(), .line = take_line, .ended = ended};
    listener_add(&listener);
}

void discoverer_step(void)
{
    if (!listener.line || world.now_ms < next_ms) return;
    if (listener.reading) {
        if (!world.calm) listener_close(&listener);
        return;
    }
    struct call *call = make_call("group.discover", "groups=v,w");
    call->request.since_given = true;
    call->request.since = complete.revision;
    next_ms = world.now_ms + draw(15000);
    listener_open(&listener, call);
}
