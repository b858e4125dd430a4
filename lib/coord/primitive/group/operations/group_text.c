#include "coord/primitive/group/operations/group_text.h"

#include "base/host_port.h"
#include "base/json_field.h"
#include "coord/budget.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/object/page.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_filter.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"

enum {
    LISTED_MAX = 10000,
    TARGETS_BYTES_MAX = 8 * 1024 * 1024,   /* Beyond this size, targets have no tags. */
    SOCKET_MAX = sizeof "unix:" - 1 + 107, /* the longest path that Linux binds, with its end 108 bytes */
};

/* --- addresses --- */

static bool all_of(struct slice text, const char *allowed)
{
    for (size_t i = 0; i < text.size; i++)
        if (!text.data[i] || !strchr(allowed, text.data[i])) return false;
    return text.size > 0;
}

static bool is_number(struct slice text, size_t digits_max, unsigned most)
{
    unsigned value = 0;
    if (!all_of(text, "0123456789") || text.size > digits_max) return false;
    for (size_t i = 0; i < text.size; i++) value = value * 10 + (text.data[i] - '0');
    return value <= most;
}

static bool is_ipv4(struct slice text)
{
    size_t parts = 0;
    if (text.data[text.size - 1] == '.') return false;
    for (; text.size || parts == 0; parts++)
        if (!is_number(slice_take_until(&text, '.'), 3, 255)) return false;
    return parts == 4;
}

/* Up to eight groups of hexadecimal digits; one "::" may stand for some of them. */
static bool is_ipv6(struct slice text)
{
    size_t groups = 0, gaps = 0, last = text.size - 1;
    if (text.size < 2) return false;
    if (text.data[0] == ':' && text.data[1] != ':') return false;
    if (text.data[last] == ':' && text.data[last - 1] != ':') return false;
    if (text.data[0] == ':') text = slice_skip(text, 1);
    while (text.size) {
        struct slice group = slice_take_until(&text, ':');
        if (group.size > 4 || (group.size && !all_of(group, "0123456789abcdefABCDEF"))) return false;
        groups += group.size > 0;
        gaps += !group.size;
    }
    return gaps ? gaps == 1 && groups < 8 : groups == 8;
}

static bool is_host_name(struct slice text)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    if (!all_of(text, letters) || text.data[0] == '-') return false;
    while (text.size)
        if (!slice_take_until(&text, '.').size) return false;
    return true;
}

/* HOST or HOST:PORT, as both programs understand it. */
static bool is_address(struct slice address)
{
    struct host_port parsed = host_port_parse(address);
    struct slice host = parsed.host;
    if (!parsed.is_unambiguous) return false;
    if (parsed.has_colon && (!parsed.has_valid_port || !parsed.number)) return false;
    if (parsed.bracketed) return is_ipv6(host);
    return all_of(host, "0123456789.") ? is_ipv4(host) : is_host_name(host);
}

/* --- nginx --- */

static bool nginx_takes(struct slice address)
{
    const struct slice socket = SLICE("unix:/");
    if (!slice_starts_with(address, socket)) return is_address(address);
    if (address.size > SOCKET_MAX) return false;
    for (size_t i = 0; i < address.size; i++)
        if (strchr(" ;{}\"'\\#$", address.data[i])) return false;
    return true;
}

/* Of those that are up the first LISTED_MAX, alive ones before suspects. */
struct upstream {
    struct group *group;
    uint64_t state;
    struct key from;
    size_t count;
    struct arena mark;
};

static struct upstream upstream_of(struct group *group)
{
    return (struct upstream){group, MEMBER_ALIVE, member_first(group->name, MEMBER_ALIVE, slice_of(NULL, 0)),
                             0, *group->apply->arena};
}

static bool next(struct upstream *upstream, struct member *member)
{
    if (upstream->count > LISTED_MAX) return false;
    arena_rewind(upstream->group->apply->arena, upstream->mark);
    while (!member_next(upstream->group, upstream->state, &upstream->from, member)) {
        if (upstream->state == MEMBER_SUSPECT) return false;
        upstream->state = MEMBER_SUSPECT;
        upstream->from = member_first(upstream->group->name, MEMBER_SUSPECT, slice_of(NULL, 0));
    }
    return upstream->count++ < LISTED_MAX;
}

static enum standing standing_of(const struct apply *apply, const struct member *member)
{
    if (!rule_holds(apply, RULE_MEMBERS_RANKED)) return member_standing_below_7(member, apply->time_ms);
    return member_standing(member, apply->time_ms);
}

/* A member whose address cannot be listed takes no part in the ranking. */
static unsigned listed_standings(struct group *group, const struct member_filter *filter)
{
    struct upstream upstream = upstream_of(group);
    struct member member;
    struct census census = {{0}};
    while (next(&upstream, &member))
        if (nginx_takes(member.address) && member_filter_matches(filter, &member))
            census.of[standing_of(group->apply, &member)]++;
    if (!rule_holds(group->apply, RULE_MEMBERS_RANKED))
        return census_serving_below_7(&census, group->config.panic_percent);
    /* Fit members always appear, if only as a comment about their addresses. */
    return census_serving(&census, group->config.panic_percent) | standing_bit(STANDING_FIT);
}

static void write_server(struct buffer *buffer, const struct member *member)
{
    if (!nginx_takes(member->address))
        buffer_printf(buffer, "# %.*s is left out: its address is not HOST:PORT\n", SLICE_ARGS(member->id));
    else
        buffer_printf(buffer, "server %.*s weight=%llu;\n", SLICE_ARGS(member->address),
                      (unsigned long long)(member->weight ? member->weight : 1));
}

void group_nginx(struct apply *apply, const void *arguments)
{
    const struct group_export_args *args = arguments;
    struct group group;
    struct member member;
    struct buffer buffer = {0};
    size_t servers = 0;
    if (!rule_holds(apply, RULE_GROUP_EXPORTS)) {
        group_nginx_below_3(apply, arguments);
        return;
    }
    if (!group_require(&group, apply, args->group)) return;
    unsigned listed = listed_standings(&group, &args->filter);
    struct upstream upstream = upstream_of(&group);
    while (next(&upstream, &member)) {
        if (!member.address.size || !member_filter_matches(&args->filter, &member)) continue;
        if (!(listed & standing_bit(standing_of(apply, &member)))) continue;
        write_server(&buffer, &member);
        servers += nginx_takes(member.address);
    }
    if (upstream.count > LISTED_MAX)
        buffer_add_text(&buffer, "# of the first 10,000 that are up: others are left out\n");
    if (!servers) buffer_add_text(&buffer, "server 127.0.0.1:9 down; # nobody is there\n");
    group_answer_text(apply, &buffer);
}

/* --- Prometheus --- */

/* Commas also surround the tags, so that the pattern ".*,TAG,.*" matches a tag in any position. */
static void write_details(struct json *json, const struct member *member, bool with_tags)
{
    const struct slice *tags = member->tags.items;
    struct buffer joined = {0};
    for (size_t i = 0; with_tags && i < member->tags.count; i++)
        buffer_printf(&joined, "%s%.*s,", i ? "" : ",", SLICE_ARGS(tags[i]));
    json_string_field(json, "__meta_coordd_health", member_health_choices[member->health - 1]);
    if (with_tags)
        json_text_field(json, "__meta_coordd_tags", buffer_slice(&joined));
    else
        json_string_field(json, "__meta_coordd_tags_left_out", "the response is too large");
    json_text_field(json, "__meta_coordd_version", member->version);
    buffer_free(&joined);
}

/* One that is left out has no target, and says why. */
static void write_target(struct json *json, const struct group *group, const struct member *member,
                         const char *left_out, bool with_tags)
{
    if (!left_out && !is_address(member->address)) left_out = "its address is not HOST:PORT";
    uint64_t shown = member_shown(member, group->apply->time_ms);
    json_open(json, '{');
    json_open_field(json, "targets", '[');
    if (!left_out) json_text(json, member->address);
    json_close(json, ']');
    json_open_field(json, "labels", '{');
    json_text_field(json, "__meta_coordd_group", group->name);
    json_text_field(json, "__meta_coordd_member", member->id);
    json_text_field(json, "__meta_coordd_zone", member->zone);
    json_string_field(json, "__meta_coordd_state", member_shown_choices[shown - 1]);
    if (rule_holds(group->apply, RULE_TARGET_LABELS)) write_details(json, member, with_tags);
    if (left_out) json_string_field(json, "__meta_coordd_left_out", left_out);
    json_close(json, '}');
    json_close(json, '}');
}

static void write_targets(struct json *json, const struct buffer *written, struct group *group,
                          const struct member_filter *filter)
{
    static const enum member_state states[] = {MEMBER_ALIVE, MEMBER_SUSPECT, MEMBER_FAILED};
    struct arena *arena = group->apply->arena;
    struct member member;
    const char *left_out = NULL;
    size_t listed = 0;
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        struct key from = member_first(group->name, states[i], slice_of(NULL, 0));
        for (struct arena mark = *arena; !left_out && member_next(group, states[i], &from, &member);
             arena_rewind(arena, mark)) {
            if (!member.address.size || member_is_forgotten(group, &member)) continue;
            if (!member_filter_matches(filter, &member)) continue;
            if (listed++ == LISTED_MAX) left_out = "and others: these are the first 10,000";
            write_target(json, group, &member, left_out, written->size < TARGETS_BYTES_MAX);
        }
    }
}

void group_http_sd(struct apply *apply, const void *arguments)
{
    const struct group_export_args *args = arguments;
    struct group group;
    struct buffer buffer = {0};
    struct json json = {&buffer, false};
    if (!rule_holds(apply, RULE_GROUP_EXPORTS)) {
        group_http_sd_below_3(apply, arguments);
        return;
    }
    if (!group_require(&group, apply, args->group)) return;
    json_open(&json, '[');
    write_targets(&json, &buffer, &group, &args->filter);
    json_close(&json, ']');
    buffer_add_byte(&buffer, '\n');
    group_answer_text(apply, &buffer);
}

/* Returns false if the groups are too large for one response. */
static bool write_groups(struct json *json, const struct buffer *written, struct apply *apply,
                         const struct group_export_args *args)
{
    struct page_args rest = {.prefix = args->group, .limit = 1}; /* No item is appended, so no page fills. */
    struct group group;
    struct slice name;
    do {
        struct page *page = page_new(apply, &rest, key_of(KEY_GROUP), 1);
        while (page_next(page, &name)) {
            budget_move(apply, MOVED_INSPECTED);
            group_load(&group, apply, name);
            if (group.exists) write_targets(json, written, &group, &args->filter);
            if (written->size >= TARGETS_BYTES_MAX || budget_moved_over(apply, MOVED_REJECT)) return false;
        }
        rest.cursor = page->cursor;
    } while (rest.cursor.size);
    return true;
}

/* Prometheus keeps its targets after an error, whereas a partial list would end the monitoring of some. */
void group_http_sd_all(struct apply *apply, const void *arguments)
{
    struct buffer buffer = {0};
    struct json json = {&buffer, false};
    json_open(&json, '[');
    if (!write_groups(&json, &buffer, apply, arguments)) {
        buffer_free(&buffer);
        apply_invalid(apply, SLICE("the groups have too many members for one response; use a longer prefix"));
        return;
    }
    json_close(&json, ']');
    buffer_add_byte(&buffer, '\n');
    group_answer_text(apply, &buffer);
}
