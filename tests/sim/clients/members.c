/* Members of groups: what clients do there. Each joins under a name of its own, heartbeats alone or for
 * others too, looks, reports, drains, leaves, is silent for a while, and joins again when it is told that it
 * is gone. What a heartbeat promised is judged as of any lease.
 *
 * Group v is as groups are by themselves; w suspects soon, by what it has learnt, and ejects at once; the
 * members of x are well, and share out work and the lead of it. */
#include "tests/sim/judges/member_beliefs.h"

#include "base/check.h"
#include "coord/primitive/group/group.h"

#include <stdio.h>

enum { LINE = 200, BATCH = 4, SHARDS = 7 };

struct membership {
    uint64_t token, lease, ttl_ms;
};

struct let_go {
    uint64_t shard, token; /* token 0: of none */
};

static struct attendant {
    char group;
    bool rejects;                        /* it joins only when nobody has its place */
    struct membership own, last, former; /* last: told of; former: the one before that */
    bool questions_as_former;
    struct membership asked[BATCH]; /* in the request under way */
    size_t asked_count;
    unsigned next;                 /* who is to have what it is asked for */
    struct let_go asked_for, late; /* late: let go of already, the acknowledgement is still on its way */
    bool resumed;                  /* and that shard is its own again */
    bool to_leave, to_look;        /* next, so that what a late acknowledgement can do comes about */
    uint64_t leader_token;         /* of a leadership that it is to acknowledge the end of; 0: none */
    uint64_t broadcast;            /* that it has not acknowledged; 0: none known */
    size_t setup_step;             /* The value of set_up if its last group.put succeeds. */
} attendants[CLIENTS_MAX];
static size_t set_up; /* groups */

static struct call *join(struct attendant *attendant, unsigned number, uint64_t *ttl_ms)
{
    char line[LINE];
    unsigned how = (unsigned)draw(3);
    bool takes_over = how == 1; /* It declares its predecessor dead. Otherwise that one lives on. */
    attendant->rejects = how == 0;
    takes_over ? beliefs_take_over(number) : beliefs_orphan(number);
    /* One that may still be there is met in its own group. */
    if (!attendant->group || takes_over) attendant->group = "vwxx"[draw(4)];
    attendant->own = (struct membership){.ttl_ms = 1000 + draw(draw(2) ? 6000 : 16000)};
    if (attendant->group == 'x') attendant->own.ttl_ms = 6000 + draw(10000);
    *ttl_ms = attendant->own.ttl_ms;
    snprintf(line, sizeof line, "group=%c id=m%u ttl=%llums zone=z%u%s%s", attendant->group, number,
             (unsigned long long)*ttl_ms, number % 2,
             attendant->rejects ? " on_conflict=reject"
             : takes_over       ? " on_conflict=takeover"
                                : "",
             attendant->rejects && *ttl_ms % 2 ? " resume=true" : "");
    return make_call("group.join", line);
}

static void say(char *line, unsigned number, uint64_t token)
{
    static const char *const healths[] = {"pass", "warn", "fail"};
    int size = snprintf(line, LINE, "group=%c id=m%u token=%llu load=%u", attendants[number].group, number,
                        (unsigned long long)token, (unsigned)draw(10));
    if (attendants[number].group != 'x' && draw(2))
        snprintf(line + size, LINE - (size_t)size, " health=%s metrics=7", healths[draw(3)]);
}

static struct call *heartbeat(struct attendant *attendant, unsigned number)
{
    char line[LINE];
    attendant->questions_as_former = attendant->former.token && draw(12) == 0;
    if (attendant->questions_as_former) {
        say(line, number, attendant->former.token);
        return make_call("group.heartbeat", line);
    }
    say(line, number, attendant->own.token);
    attendant->asked[attendant->asked_count++] = attendant->own;
    return make_call("group.heartbeat", line);
}

/* The call of an operation with one list of records, and the setting to go on with. */
static struct call *begin(const char *name, struct setting *setting)
{
    struct call *call = call_new();
    call->request.operation = operation_by_name(slice_text(name));
    CHECK(call->request.operation);
    call->request.args = arena_alloc(&call->arena, call->request.operation->args->size);
    *setting = (struct setting){call->request.operation->args, call->request.args, &call->arena, 0, {0}};
    return call;
}

static void add(struct setting *setting, const char *list, const char *line)
{
    const struct field *field = record_field(setting->record, slice_text(list));
    struct setting inner = {field->record, setting_record(setting, field), setting->arena, 0, {0}};
    CHECK(inner.data);
    make_args(&inner, line);
}

static struct call *heartbeat_for_many(struct attendant *attendant, unsigned number)
{
    struct setting setting;
    struct call *call = begin("group.heartbeats", &setting);
    for (unsigned other = number; attendant->asked_count < BATCH && other < world.client_count; other++) {
        char line[LINE];
        if (!attendants[other].own.token) continue;
        say(line, other, attendants[other].own.token);
        add(&setting, "members", line);
        attendant->asked[attendant->asked_count++] = attendants[other].own;
    }
    CHECK(setting_done(&setting));
    return call;
}

/* One of the group, mostly. */
static unsigned any_of(char group)
{
    unsigned some = (unsigned)draw(world.client_count);
    for (unsigned i = 0; i < world.client_count; i++) {
        unsigned other = (some + i) % (unsigned)world.client_count;
        if (attendants[other].own.token && attendants[other].group == group) return other;
    }
    return some;
}

/* A third of them fail all their callers. */
static struct call *report(char group)
{
    struct setting setting;
    struct call *call = begin("group.report", &setting);
    char line[LINE];
    CHECK(setting_text(&setting, record_field(setting.record, SLICE("group")), slice_of(&group, 1)));
    CHECK(setting_text(&setting, record_field(setting.record, SLICE("reporter")), SLICE("someone")));
    for (int i = 0; i < 3; i++) {
        unsigned other = any_of(group);
        snprintf(line, sizeof line, "id=m%u ok=%u failed=%u", other, other % 3 ? (unsigned)draw(4) : 0,
                 (unsigned)draw(6));
        add(&setting, "results", line);
    }
    CHECK(setting_done(&setting));
    return call;
}

static struct call *pick(char group)
{
    static const char *const how[] = {"", " policy=round_robin zone=z1", " policy=hash key=k",
                                      " policy=weighted n=2"};
    char line[LINE];
    snprintf(line, sizeof line, "group=%c%s", group, how[draw(4)]);
    return make_call("group.pick", line);
}

static struct call *look(char group, unsigned number)
{
    char line[LINE];
    if (draw(2))
        snprintf(line, sizeof line, "group=%c", group);
    else
        snprintf(line, sizeof line, "group=%c id=m%u", group, number);
    struct call *call = make_call(strchr(line, ' ') ? "group.get_member" : "group.members", line);
    call->request.stale = draw(4) == 0;
    if (!call->request.stale && draw(2)) call->request.min_revision = world.acked;
    return call;
}

static struct call *acknowledge(const struct attendant *attendant, const struct let_go *what)
{
    char line[LINE];
    snprintf(line, sizeof line, "group=%c number=%llu token=%llu", attendant->group,
             (unsigned long long)what->shard, (unsigned long long)what->token);
    return make_call("group.shard_ack", line);
}

/* What it has, and what it is to let go of; also what is not its own yet, and then in vain. */
static struct call *tend_shards(struct attendant *attendant, unsigned number)
{
    char line[LINE];
    struct let_go asked_for = attendant->asked_for, late = attendant->late;
    bool again = attendant->resumed && asked_for.shard == late.shard; /* the worst moment: it works on it */
    if (late.token && asked_for.token && (again || draw(8) == 0)) {
        attendant->late.token = attendant->asked_for.token = 0;
        return acknowledge(attendant, &late);
    }
    bool had = asked_for.token && beliefs_end(number, asked_for.shard);
    if (had && !late.token && draw(4)) {
        attendant->late = asked_for;
        attendant->resumed = false;
        if (attendant->next < CLIENTS_MAX) attendants[attendant->next].to_leave = true;
        attendant->asked_for.token = 0;
    }
    if (!attendant->asked_for.token || attendant->to_look || draw(4) == 0) {
        attendant->to_look = false;
        snprintf(line, sizeof line, "group=%c member=m%u", attendant->group, number);
        return make_call("group.shards", line);
    }
    if (draw(3)) attendant->asked_for.token = 0; /* else once more */
    return acknowledge(attendant, &asked_for);
}

/* Of several, the one that it has let go of before, and that is its own again. */
static void take_request(struct attendant *attendant, struct let_go request, struct slice next)
{
    const struct let_go *late = &attendant->late;
    if (attendant->resumed && late->token && attendant->asked_for.token &&
        attendant->asked_for.shard == late->shard)
        return;
    attendant->next = next.size == 2 ? (unsigned)(next.data[1] - '0') : CLIENTS_MAX;
    attendant->asked_for = request;
}

static void take_shards(struct attendant *attendant, unsigned number, const struct call *call)
{
    const struct record *shape = view_item(call->response.shape, "shards");
    struct list listed = view_list(call->response.shape, call->response.result, "shards");
    char id[16];
    bool has[SHARDS] = {0};
    if (!attendant->own.token) return;
    snprintf(id, sizeof id, "m%u", number);
    for (size_t i = 0; i < listed.count; i++) {
        const void *each = (const char *)listed.items + i * shape->size;
        bool its = slice_equal(view_text(shape, each, "owner"), slice_text(id));
        uint64_t shard = view_number(shape, each, "number");
        if (shard >= SHARDS) continue; /* somebody wants more of them */
        has[shard] = its;
        struct slice next = view_text(shape, each, "next");
        if (next.size) {
            take_request(attendant, (struct let_go){shard, view_number(shape, each, "token") - !its}, next);
        } else if (its) {
            beliefs_begin(number, attendant->group, shard, 0);
            attendant->resumed |= shard == attendant->late.shard;
        }
    }
    for (uint64_t shard = 0; shard < SHARDS; shard++)
        if (!has[shard]) beliefs_end(number, shard);
}

/* Something is told to all, or what was told is looked up and acknowledged. */
static struct call *tend_broadcasts(struct attendant *attendant, unsigned number)
{
    char line[LINE];
    if (draw(3) == 0) {
        snprintf(line, sizeof line, "group=%c name=n percent=%u timeout=%ums", attendant->group,
                 1 + (unsigned)draw(100), 500 + (unsigned)draw(12000));
        return make_call("group.broadcast", line);
    }
    if (!attendant->broadcast) {
        snprintf(line, sizeof line, "group=%c member=m%u", attendant->group, number);
        return make_call("group.broadcasts", line);
    }
    snprintf(line, sizeof line, "group=%c number=%llu member=m%u token=%llu", attendant->group,
             (unsigned long long)attendant->broadcast, number, (unsigned long long)attendant->own.token);
    if (draw(4)) attendant->broadcast = 0; /* else once more */
    return make_call("group.broadcast_ack", line);
}

static void take_broadcasts(struct attendant *attendant, const struct call *call)
{
    const struct record *shape = view_item(call->response.shape, "broadcasts");
    struct list listed = view_list(call->response.shape, call->response.result, "broadcasts");
    if (!listed.count) return;
    size_t which = draw(4) ? listed.count - 1 : draw(listed.count);
    const void *one = (const char *)listed.items + which * shape->size;
    attendant->broadcast = view_number(shape, one, "number");
}

static struct call *change(struct attendant *attendant, unsigned number)
{
    char line[LINE];
    bool leaves = attendant->to_leave || draw(2);
    attendant->to_leave = false;
    const char *variant = leaves ? " failed=true" : " sticky=true";
    if (attendant->own.token % 4) variant = "";
    snprintf(line, sizeof line, "group=%c id=m%u token=%llu%s", attendant->group, number,
             (unsigned long long)attendant->own.token, leaves || draw(2) ? variant : " undo=true");
    if (leaves) {
        attendant->own.token = 0;
        beliefs_end_all(number);
    }
    return make_call(leaves ? "group.leave" : "group.drain", line);
}

/* It has been told that it does not lead any more. */
static struct call *stop_leading(struct attendant *attendant)
{
    char line[LINE];
    snprintf(line, sizeof line, "group=%c token=%llu", attendant->group,
             (unsigned long long)attendant->leader_token);
    if (draw(3)) attendant->leader_token = 0; /* else once more */
    return make_call("group.leader_ack", line);
}

static const char *const settings[] = {
    "group=w suspect=700ms detector=phi phi=20 eject=50 eject_requests=2 eject_reporters=1 panic=20 "
    "eject_for=1s "
    "eject_for_max=3s eject_max=100 probation=1s rise=1 leader=true guard_max=2s shards=7 rebalance=300ms "
    "move_limit=3",
    "group=x leader=true guard=0 probation=0s shards=7 rebalance=100ms"};

struct call *members_call(unsigned number, uint64_t *ttl_ms)
{
    struct attendant *attendant = &attendants[number];
    uint64_t dice = draw(20);
    attendant->asked_count = 0;
    attendant->questions_as_former = false;
    /* The first requests of a run mostly fail, because the cluster has no leader yet. */
    if (set_up < sizeof settings / sizeof *settings) {
        attendant->setup_step = set_up + 1;
        return make_call("group.put", settings[set_up]);
    }
    if (draw(300) == 0) return crowd_call();
    if (!attendant->own.token || draw(40) == 0) return join(attendant, number, ttl_ms);
    if (attendant->to_leave) return change(attendant, number);
    if (attendant->leader_token && draw(2)) return stop_leading(attendant);
    if (attendant->to_look) return tend_shards(attendant, number);
    if (attendant->group != 'v' && draw(attendant->asked_for.token || attendant->late.token ? 2 : 4) == 0)
        return tend_shards(attendant, number);
    if (attendant->group == 'x' && dice < 17)
        return dice < 7    ? heartbeat_for_many(attendant, number)
               : dice < 14 ? heartbeat(attendant, number)
                           : change(attendant, number);
    if (attendant->group == 'w' && draw(5) == 0) return draw(2) ? report('w') : pick('w');
    if (draw(attendant->broadcast ? 3 : 10) == 0) return tend_broadcasts(attendant, number);
    if (dice < 8) return heartbeat(attendant, number);
    if (dice < 12) return heartbeat_for_many(attendant, number);
    if (dice < 15) return look(attendant->group, number);
    if (dice < 17) return draw(4) ? report(attendant->group) : pick(attendant->group);
    return dice < 19 ? heartbeat(attendant, number) : change(attendant, number);
}

static void promised(const struct attendant *attendant, unsigned member, uint64_t from_ms)
{
    for (size_t i = 0; i < attendant->asked_count; i++)
        if (attendant->asked[i].token == attendants[member].own.token) {
            judge_promise(attendant->asked[i].lease, from_ms + attendant->asked[i].ttl_ms);
            beliefs_last(member, attendants[member].group, from_ms, attendant->asked[i].ttl_ms);
        }
}

/* Who was told that it is gone joins again. */
static void take_batch(struct attendant *attendant, const struct call *call, uint64_t from_ms)
{
    const struct record *shape = view_item(call->response.shape, "ok");
    struct list ok = view_list(call->response.shape, call->response.result, "ok");
    for (size_t i = 0; i < ok.count; i++) {
        const void *each = (const char *)ok.items + i * shape->size;
        struct slice id = view_text(shape, each, "id");
        unsigned other = 0;
        for (size_t k = 1; k < id.size; k++) other = other * 10 + (unsigned)(id.data[k] - '0');
        CHECK(other < CLIENTS_MAX);
        promised(attendant, other, from_ms);
    }
}

static void take_membership(struct attendant *attendant, unsigned number, const struct call *call,
                            uint64_t from_ms)
{
    attendant->own.token = view_number(call->response.shape, call->response.result, "token");
    attendant->own.lease = view_number(call->response.shape, call->response.result, "lease");
    attendant->former = attendant->last;
    attendant->last = attendant->own;
    if (attendant->rejects) beliefs_replaced(number);
    beliefs_last(number, attendant->group, from_ms, attendant->own.ttl_ms);
}

/* What an agent's batch says of the lead, nothing, does not count: the lead is over a ttl after the last
 * heartbeat that said so. */
static void take_lead(struct attendant *attendant, unsigned number, const struct call *call, uint64_t from_ms)
{
    bool leads = view_bool(call->response.shape, call->response.result, "leads");
    attendant->leader_token =
        leads ? 0 : view_number(call->response.shape, call->response.result, "leader_token");
    if (leads)
        beliefs_begin(number, attendant->group, THING_LEAD, from_ms + attendant->own.ttl_ms);
    else
        beliefs_end(number, THING_LEAD);
}

void members_told(unsigned number, const struct call *call, uint64_t from_ms, bool follower)
{
    struct attendant *attendant = &attendants[number];
    const char *name = call->request.operation->name;
    bool good = call->response.outcome == OUTCOME_OK || call->response.outcome == OUTCOME_CREATED;
    if (strcmp(name, "group.join") == 0 && good && call->response.shape) {
        if (!attendant->own.token) take_membership(attendant, number, call, from_ms);
        /* else drawn by the generator */
    } else if (strcmp(name, "group.put") == 0 && good) {
        if (attendant->setup_step > set_up) set_up = attendant->setup_step;
    } else if (strcmp(name, "group.heartbeat") == 0) {
        if (good && attendant->questions_as_former)
            sim_fail("m%u of group %c is answered as a member with its former token", number,
                     attendant->group);
        if (good) promised(attendant, number, from_ms);
        if (good) take_lead(attendant, number, call, from_ms);
        if (good) mark(follower ? MARK_MEMBER_BEAT_ON_FOLLOWER : MARK_MEMBER_BEAT);
        bool over = call->response.outcome == OUTCOME_MEMBER_GONE ||
                    call->response.outcome == OUTCOME_MEMBER_FENCED ||
                    call->response.outcome == OUTCOME_MEMBER_UNKNOWN ||
                    call->response.outcome == OUTCOME_GROUP_NOT_FOUND;
        if (over && attendant->asked_count) {
            attendant->own.token = 0;
            beliefs_end_all(number);
        }
        if (call->response.outcome == OUTCOME_MEMBER_GONE) mark(MARK_MEMBER_GONE_TOLD);
    } else if (strcmp(name, "group.heartbeats") == 0 && good) {
        take_batch(attendant, call, from_ms);
    } else if (strcmp(name, "group.shards") == 0 && good) {
        take_shards(attendant, number, call);
    } else if (strcmp(name, "group.broadcasts") == 0 && good) {
        take_broadcasts(attendant, call);
    } else if (strcmp(name, "group.shard_ack") == 0 && good) {
        if (attendant->next < CLIENTS_MAX) attendants[attendant->next].to_look = true;
    } else if (strcmp(name, "group.shard_ack") == 0 && call->response.outcome == OUTCOME_SHARD_NOT_OWNED) {
        mark(MARK_SHARD_LATE_ACK);
    } else if (strcmp(name, "group.members") == 0 && good && follower && !call->request.stale) {
        mark(MARK_LEADER_ASKED_FOR_FOLLOWER);
    } else if (strcmp(name, "group.pick") == 0 && good &&
               view_bool(call->response.shape, call->response.result, "probe")) {
        mark(MARK_MEMBER_PROBED);
    }
}

void members_entry(const struct apply *apply)
{
    crowd_entry(apply);
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        if (event->primitive->code != GROUP_CODE) continue;
        if (event->kind->code == GROUP_SUSPECTED) mark(MARK_MEMBER_SUSPECTED);
        if (event->kind->code == GROUP_CLEARED) mark(MARK_MEMBER_CLEARED);
        if (event->kind->code == GROUP_FAILED) mark(MARK_MEMBER_FAILED);
        if (event->kind->code == GROUP_HEALTH) mark(MARK_MEMBER_HEALTH);
        if (event->kind->code == GROUP_EJECTED) mark(MARK_MEMBER_EJECTED);
        if (event->kind->code == GROUP_GUARDED) mark(MARK_GROUP_GUARDED);
    }
}
