#include "coord/primitive/diagnosis/diagnosis.h"

#include "base/units.h"
#include "coord/access/metrics_access.h"
#include "coord/level.h"
#include "coord/primitive/cluster.h"
#include "coord/primitive/diagnosis/headroom.h"
#include "coord/primitive/diagnosis/symptom.h"
#include "coord/wall_time.h"

enum { DAY_MS = 24 * 3600 * 1000, BACKUP_AGE_MAX_MS = 2 * DAY_MS, CERTIFICATE_NOTICE_MS = 14 * DAY_MS };

/* If there is a member, the detail begins with its name, and `text` continues that sentence. */
static void add(struct diagnosis *diagnosis, enum finding_code code, const struct cluster_member *member,
                struct slice text)
{
    struct arena *arena = diagnosis->apply->arena;
    struct finding *finding = arena_alloc(arena, sizeof *finding);
    *finding = (struct finding){.code = code, .detail = text};
    if (member) {
        finding->member = member->name;
        finding->detail = arena_printf(arena, "%.*s %.*s", SLICE_ARGS(member->name), SLICE_ARGS(text));
    }
    findings_add(&diagnosis->findings, finding);
}
#define ADD(diagnosis, code, member, ...)                                                                    \
    add(diagnosis, code, member, arena_printf((diagnosis)->apply->arena, __VA_ARGS__))

static uint64_t age_ms(const struct diagnosis *diagnosis, uint64_t time_ms)
{
    return diagnosis->apply->time_ms > time_ms ? diagnosis->apply->time_ms - time_ms : 0;
}

/* --- members --- */

static const char *disk_state(const struct cluster_health *health)
{
    if (health->full) return "full";
    if (health->slow_flush_ms) return "slow";
    return health->low ? "low" : "ok";
}

static void check_disk(struct diagnosis *diagnosis, struct cluster_member *member)
{
    const struct cluster_health *health = member->health;
    member->disk = slice_text(disk_state(health));
    member->disk_free_bytes = health->free_bytes;
    member->data_bytes = health->data_bytes;
    if (health->full)
        ADD(diagnosis, FINDING_DISK_FULL, member, "has no free storage: %s is full.",
            health->map_full ? "the memory map of its state" : "its disk");
    else if (health->low)
        ADD(diagnosis, FINDING_DISK_LOW, member, "has only %s of free disk space.",
            units_bytes(health->free_bytes).text);
    if (health->slow_flush_ms)
        ADD(diagnosis, FINDING_DISK_SLOW, member, "has a slow disk: a flush takes %s.",
            units_duration(health->slow_flush_ms).text);
}

static void check_certificate(struct diagnosis *diagnosis, const struct cluster_member *member,
                              const char *flag, uint64_t ends_ms)
{
    uint64_t now_ms = wall_time_ms(diagnosis->apply);
    if (!ends_ms || ends_ms >= now_ms + CERTIFICATE_NOTICE_MS) return;
    if (ends_ms > now_ms)
        ADD(diagnosis, FINDING_CERTIFICATE_EXPIRING, member, "has a certificate (%s) that expires in %s.",
            flag, units_duration(ends_ms - now_ms).text);
    else
        ADD(diagnosis, FINDING_CERTIFICATE_EXPIRING, member, "has a certificate (%s) that expired %s ago.",
            flag, units_duration(now_ms - ends_ms).text);
}

static void check_running_member(struct diagnosis *diagnosis, struct cluster_member *member)
{
    struct cluster_health health = member->health ? *member->health : (struct cluster_health){0};
    uint64_t skew_ms = member->clock_ahead_ms + member->clock_behind_ms;
    if (member->health) check_disk(diagnosis, member);
    if (health.repairing)
        ADD(diagnosis, FINDING_MEMBER_REPAIRING, member,
            "found its data damaged, and is copying it from the other members.");
    else if (member->problem.size && !health.full)
        ADD(diagnosis, FINDING_MEMBER_BEHIND, member, "%.*s, and lacks %llu log entries.",
            SLICE_ARGS(member->problem), (unsigned long long)member->lag);
    else if (health.stalled)
        ADD(diagnosis, FINDING_MEMBER_BEHIND, member, "does not complete the writes of its clients in time.");
    if (skew_ms)
        ADD(diagnosis, FINDING_CLOCK_SKEW, member, "has a clock that is %s %s.", units_duration(skew_ms).text,
            member->clock_ahead_ms ? "ahead" : "behind");
    if (health.reached_limit.size)
        ADD(diagnosis, FINDING_CLIENTS_REJECTED, member,
            "rejected requests in the last minute, because the limit %.*s was reached.",
            SLICE_ARGS(health.reached_limit));
    check_certificate(diagnosis, member, "--tls-cert", health.client_certificate_ends_ms);
    check_certificate(diagnosis, member, "--peer-cert", health.peer_certificate_ends_ms);
}

/* Tells a broken network from a dead process, if another member still reaches this one. */
static struct slice cause_of_silence(struct arena *arena, const struct cluster_view *view,
                                     const struct cluster_member *member)
{
    const struct cluster_member *members = view->members.items;
    if (slice_is(member->link, "up"))
        return SLICE("its connection is open, so it may be hung, or the network may be congested or drop "
                     "large packets");
    for (size_t i = 0; i < view->members.count; i++) {
        const struct cluster_link *links = members[i].links.items;
        for (size_t k = 0; k < members[i].links.count; k++)
            if (links[k].connected && slice_equal(links[k].to, member->name))
                return arena_printf(arena, "%.*s. It is running, because %.*s still reaches it",
                                    SLICE_ARGS(member->link), SLICE_ARGS(members[i].name));
    }
    return member->link;
}

static void check_member(struct diagnosis *diagnosis, const struct cluster_view *view,
                         struct cluster_member *member)
{
    struct member_events events = recent_events_of(diagnosis->recent, member->name);
    uint64_t repair_age_ms = age_ms(diagnosis, events.repaired_ms);
    if (events.repaired_ms && repair_age_ms < DAY_MS)
        ADD(diagnosis, FINDING_MEMBER_REPAIRED, member, "repaired its damaged data %s ago.",
            units_duration(repair_age_ms).text);
    if (member->healthy) {
        check_running_member(diagnosis, member);
        return;
    }
    /* The journal also knows the part of an outage before the observing node started. */
    member->down_since_ms = events.down_ms ? events.down_ms : diagnosis->apply->time_ms - member->silent_ms;
    struct slice cause = cause_of_silence(diagnosis->apply->arena, view, member);
    /* A member that cannot append to its log ignores the leader, but still reports its health. */
    if (member->health && member->health->full) {
        check_disk(diagnosis, member);
        cause = SLICE("its storage is full");
    }
    ADD(diagnosis, FINDING_MEMBER_DOWN, member, "(%.*s) has not responded for %s: %.*s.",
        SLICE_ARGS(member->peer), units_duration(age_ms(diagnosis, member->down_since_ms)).text,
        SLICE_ARGS(cause));
}

/* --- symptoms --- */

static const struct cluster_member *member_named(const struct cluster_view *view, struct slice name)
{
    const struct cluster_member *members = view->members.items;
    for (size_t i = 0; i < view->members.count; i++)
        if (slice_equal(members[i].name, name)) return &members[i];
    return NULL;
}

static struct symptom_report report_of(const struct diagnosis *diagnosis, const struct cluster_member *member)
{
    return symptom_report_decode(member->symptoms, diagnosis->apply->arena);
}

/* A link is listed once, even if both ends report it. It counts as down only if they do, because the report of
 * one end is outdated for a moment when the other returns from a restart. */
static bool lists_link(const struct diagnosis *diagnosis, const struct cluster_member *member,
                       const struct cluster_member *peer, enum finding_code code)
{
    if (!peer || (code == FINDING_LINK_DOWN && (!peer->healthy || !member->healthy))) return false;
    struct list list = report_of(diagnosis, peer).symptoms;
    const struct symptom *theirs = list.items;
    for (size_t i = 0; i < list.count; i++)
        if (slice_is(theirs[i].code, finding_kinds[code].code) && slice_equal(theirs[i].peer, member->name))
            return member < peer;
    return code != FINDING_LINK_DOWN;
}

static void check_symptoms(struct diagnosis *diagnosis, const struct cluster_view *view,
                           const struct cluster_member *member)
{
    struct list list = report_of(diagnosis, member).symptoms;
    for (size_t i = 0; i < list.count; i++) {
        const struct symptom *symptom = (const struct symptom *)list.items + i;
        enum finding_code code = 0;
        while (code < FINDING_CODES && !slice_is(symptom->code, finding_kinds[code].code)) code++;
        if (code == FINDING_CODES) continue;
        if (symptom->peer.size && !lists_link(diagnosis, member, member_named(view, symptom->peer), code))
            continue;
        if (symptom->client.size && traffic_sees_all(diagnosis->apply))
            ADD(diagnosis, code, member, "%.*s %.*s", SLICE_ARGS(symptom->detail),
                SLICE_ARGS(symptom->client));
        else
            add(diagnosis, code, member, symptom->detail);
    }
}

static uint64_t fingerprints_of(const struct diagnosis *diagnosis, const struct cluster_member *member,
                                enum finding_code code)
{
    struct symptom_report report = report_of(diagnosis, member);
    return code == FINDING_ADMIN_TOKEN_DIFFERS ? report.admin_tokens : report.cluster_secrets;
}

/* Names the member that differs from the most others. */
static void compare_secrets(struct diagnosis *diagnosis, const struct cluster_view *view,
                            enum finding_code code, const char *what)
{
    const struct cluster_member *members = view->members.items, *outlier = NULL;
    size_t count = view->members.count, most = 0;
    uint64_t *prints = arena_alloc(diagnosis->apply->arena, count * sizeof *prints);
    for (size_t i = 0; i < count; i++) prints[i] = fingerprints_of(diagnosis, &members[i], code);
    for (size_t i = 0; i < count; i++) {
        size_t differing = 0;
        for (size_t k = 0; k < count; k++)
            differing += prints[i] && prints[k] && !fingerprints_overlap(prints[i], prints[k]);
        if (differing <= most) continue;
        most = differing;
        outlier = &members[i];
    }
    if (outlier)
        ADD(diagnosis, code, outlier, "has a different %s than %zu of the other members.", what, most);
}

/* --- the cluster --- */

static void check_level(struct diagnosis *diagnosis, const struct cluster_view *view)
{
    const struct cluster_member *members = view->members.items;
    struct buffer holders = {0};
    for (size_t i = 0; view->level < LEVEL_NEWEST && i < view->members.count; i++)
        if (members[i].level && members[i].level <= view->level)
            buffer_printf(&holders, "%s%.*s (version %.*s)", holders.size ? ", " : "",
                          SLICE_ARGS(members[i].name), SLICE_ARGS(members[i].version));
    if (holders.size)
        ADD(diagnosis, FINDING_LEVEL_HELD, NULL,
            "The cluster stays at feature level %llu instead of %d because of %.*s.",
            (unsigned long long)view->level, LEVEL_NEWEST, SLICE_ARGS(buffer_slice(&holders)));
    buffer_free(&holders);
}

static void check_storage(struct diagnosis *diagnosis, const struct cluster_view *view)
{
    const struct cluster_member *members = view->members.items;
    size_t voters = 0, full = 0, writable = 0;
    bool leader_is_full = false;
    for (size_t i = 0; i < view->members.count; i++) {
        bool leads = slice_is(members[i].role, "leader"), is_full = slice_is(members[i].disk, "full");
        if (!leads && !slice_is(members[i].role, "follower")) continue;
        voters++;
        full += is_full;
        writable += members[i].healthy && !is_full;
        leader_is_full |= leads && is_full;
    }
    if (leader_is_full || (full && writable <= voters / 2))
        ADD(diagnosis, FINDING_STORAGE_FULL, NULL,
            "The storage of %zu of %zu voters is full, so writes that need space %s.", full, voters,
            leader_is_full ? "fail, including new locks" : "may fail");
}

static void check_backups(struct diagnosis *diagnosis)
{
    const struct recent_events *recent = diagnosis->recent;
    uint64_t since_ms = recent->backup_ms ? recent->backup_ms : recent->first_ms;
    bool shows_cause = *recent->backup_error && traffic_sees_all(diagnosis->apply);
    if (recent->backup_failed_ms)
        ADD(diagnosis, FINDING_BACKUP_FAILED, NULL, "The last backup failed %s ago%s%s.",
            units_duration(age_ms(diagnosis, recent->backup_failed_ms)).text, shows_cause ? ": " : "",
            shows_cause ? recent->backup_error : "");
    if (since_ms && age_ms(diagnosis, since_ms) >= BACKUP_AGE_MAX_MS)
        ADD(diagnosis, recent->backup_ms ? FINDING_BACKUP_OLD : FINDING_BACKUP_MISSING, NULL,
            "No backup was taken in the last %s.", units_duration(age_ms(diagnosis, since_ms)).text);
}

void diagnosis_run(struct diagnosis *diagnosis, struct cluster_view *view)
{
    struct cluster_member *members = view->members.items;
    if (!view->leader.size)
        ADD(diagnosis, FINDING_NO_LEADER, NULL, "This node knows no leader, so its requests fail: %s.",
            diagnosis->missing_voters);
    for (size_t i = 0; i < view->members.count; i++) {
        check_member(diagnosis, view, &members[i]);
        check_symptoms(diagnosis, view, &members[i]);
    }
    compare_secrets(diagnosis, view, FINDING_CLUSTER_SECRET_DIFFERS, "cluster secret");
    compare_secrets(diagnosis, view, FINDING_ADMIN_TOKEN_DIFFERS, "admin token");
    incidents_report(&diagnosis->recent->incidents, diagnosis->apply, &diagnosis->findings);
    headroom_check(view, diagnosis->apply->arena, &diagnosis->findings);
    check_level(diagnosis, view);
    check_storage(diagnosis, view);
    check_backups(diagnosis);
    if (diagnosis->history_short)
        ADD(diagnosis, FINDING_HISTORY_SHORT, NULL,
            "The history covers only %s, which is less than its setting keep.",
            units_duration(diagnosis->history_ms).text);
    view->last_backup_ms = diagnosis->recent->backup_ms;
}
