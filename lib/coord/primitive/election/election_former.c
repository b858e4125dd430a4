/* Terms that are taken away (grant/former.h). An election has at most one former leader, and then no leader. */
#include "coord/primitive/election/election.h"

#include "coord/grant/offer.h"
#include "coord/object/object.h"

static const struct field note_fields[] = {FIELD(1, UINT, term, priority, "priority")};
static const struct record note_record = RECORD("former_term", term, note_fields);

static struct former_object object_of(const struct election *election)
{
    return (struct former_object){.primitive = ELECTION_CODE, .name = election->name};
}

void election_take_away(struct election *election, enum end_reason reason, struct slice detail)
{
    struct apply *apply = election->apply;
    const struct term *term = election->row.leader;
    struct former former = {.object = object_of(election),
                            .token = term->token,
                            .lease = term->lease,
                            .max_hold_timer = term->max_hold_timer,
                            .owner = term->candidate,
                            .by = term->by,
                            .note = former_note(apply, &note_record, term)};
    bool is_provisional = term->request && offer_is_open(apply, term->request);
    if (!is_provisional &&
        former_add(apply, &former, object_tag(apply, election->name, ELECTION_TAG_TERM, slice_of(NULL, 0))))
        election->row.former_wait = former.wait;
    election_end_term(election, reason, detail);
}

static void forget(struct election *election)
{
    election->row.former_wait = 0;
    election->changed = true;
}

bool election_former_resigns(struct election *election, uint64_t token)
{
    struct former former;
    if (!election->row.former_wait ||
        !former_reports_stop(election->apply, object_of(election), token, &former))
        return false;
    forget(election);
    return true;
}

bool election_former(struct election *election, struct former *former, uint64_t *priority)
{
    struct term term;
    if (!election->row.former_wait) return false;
    CHECK(former_get(election->apply, object_of(election), election->row.token, former));
    former_read_note(election->apply, former, &note_record, &term);
    *priority = term.priority;
    return true;
}

void election_former_remove(struct election *election)
{
    struct former former;
    uint64_t priority;
    if (!election_former(election, &former, &priority)) return;
    former_remove(election->apply, &former);
    forget(election);
}

void election_former_ended(struct apply *apply, const struct former *former, enum end_reason reason)
{
    struct election election;
    (void)reason;
    election_load(&election, apply, former->object.name);
    forget(&election);
    election_advance(&election);
    election_save(&election);
}
