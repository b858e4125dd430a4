#include "coordd/offline/evidence.h"

#include "base/failure.h"
#include "coordd/crash/applied_mark.h"
#include "coordd/crash/crash_record.h"
#include "coordd/crash/line.h"

#include <errno.h>
#include <stdlib.h>

/* See struct applied_mark. */
struct evidence {
    char member[RAFT_NAME_SIZE];
    uint64_t applied, possibly_applied, crashed_at;
    char operation[64], parts[192], primitive[32], version[32],
        commit[64]; /* From the record of that crash. */
    uint64_t applied_term, possible_term, cluster, node;
};

static const struct line_field fields[] = {LINE_TEXT(evidence, member),
                                           LINE_NUMBER(evidence, applied),
                                           LINE_NUMBER(evidence, possibly_applied),
                                           LINE_NUMBER(evidence, crashed_at),
                                           LINE_TEXT(evidence, operation),
                                           LINE_TEXT(evidence, parts),
                                           LINE_TEXT(evidence, primitive),
                                           LINE_TEXT(evidence, version),
                                           LINE_TEXT(evidence, commit),
                                           LINE_NUMBER(evidence, applied_term),
                                           LINE_NUMBER(evidence, possible_term),
                                           LINE_NUMBER(evidence, cluster),
                                           LINE_NUMBER(evidence, node),
                                           {0}};

static uint64_t last_index(const struct raftlog_found *log)
{
    return log->base_index + log->entry_count;
}

/* Returns 0 if the log does not have that entry. */
static uint64_t term_at(const struct raftlog_found *log, uint64_t index)
{
    if (index < log->base_index || index > last_index(log)) return 0;
    return index == log->base_index ? log->base_term : log->entries[index - log->base_index - 1].term;
}

/* Finds the latest crash of that command in an entry of this log. */
static bool find_crash(const char *data_dir, const struct raftlog_found *log, const char *command,
                       uint64_t index, struct crash_record *found)
{
    struct crash_records *records = crash_records_read(data_dir);
    *found = (struct crash_record){0};
    for (const struct crash_record *each = records->items; each < records->items + records->count; each++)
        if (each->index == index && each->term == term_at(log, index) && strcmp(each->command, command) == 0)
            *found = *each;
    free(records);
    return found->index != 0;
}

static struct evidence own_evidence(const char *data_dir, const struct datadir_contents *contents)
{
    const struct raftlog_found *log = &contents->found;
    struct applied_mark mark =
        applied_mark_read(data_dir, log->identity.node, state_mark(contents->state).applied, last_index(log));
    struct evidence own = {.applied = mark.applied,
                           .possibly_applied = mark.possibly_applied,
                           .crashed_at = mark.crashed_at,
                           .applied_term = term_at(log, mark.applied),
                           .possible_term = term_at(log, mark.possibly_applied),
                           .cluster = log->identity.cluster,
                           .node = log->identity.node};
    struct crash_record crash;
    memcpy(own.member, log->identity.name, sizeof own.member);
    if (!find_crash(data_dir, log, "serve", mark.crashed_at, &crash)) return own;
    memcpy(own.operation, crash.operation, sizeof own.operation);
    memcpy(own.parts, crash.parts, sizeof own.parts);
    memcpy(own.primitive, crash.primitive, sizeof own.primitive);
    memcpy(own.version, crash.version, sizeof own.version);
    memcpy(own.commit, crash.commit, sizeof own.commit);
    return own;
}

void evidence_inspect(const char *data_dir, const struct datadir_contents *contents)
{
    struct evidence own = own_evidence(data_dir, contents);
    struct buffer line = {0};
    line_format(fields, &own, &line);
    fwrite(line.data, 1, line.size, stdout);
    buffer_free(&line);
}

/* --- comparing --- */

struct comparison {
    const struct evidence_check *check;
    const struct raftlog_found *log;
    uint64_t committed,
        kept; /* The last entry that this member has applied, and the last one that it would keep. */
    struct buffer heard;    /* The IDs of the members that have a line. */
    struct buffer unproven; /* The names of those that may have applied more, separated by commas. */
    bool unaccepted;
    char *error;
};

static bool lists(struct slice names, const char *name)
{
    while (names.size)
        if (slice_is(slice_take_until(&names, ','), name)) return true;
    return false;
}

static void add_unproven(struct comparison *comparison, const char *name)
{
    const char *accepted = comparison->check->accepted;
    if (lists(buffer_slice(&comparison->unproven), name)) return;
    buffer_printf(&comparison->unproven, "%s%s", comparison->unproven.size ? "," : "", name);
    comparison->unaccepted |= !accepted || !lists(slice_text(accepted), name);
}

/* Two logs that have the same term at an index are identical up to there. */
static bool keeps(const struct comparison *comparison, uint64_t index, uint64_t term)
{
    return index <= comparison->kept &&
           (index <= comparison->committed || term_at(comparison->log, index) == term);
}

static bool weigh(struct comparison *comparison, const struct evidence *evidence)
{
    if (evidence->cluster != comparison->log->identity.cluster)
        return FAILURE(
            comparison->error, OFFLINE_ERROR,
            "the evidence of %s is from a different cluster, or from before a recovery; collect it again",
            evidence->member);
    if (!keeps(comparison, evidence->applied, evidence->applied_term))
        return FAILURE(comparison->error, OFFLINE_ERROR,
                       "%s has applied entry %llu, so this recovery could lose acknowledged writes; recover "
                       "%s without --before, "
                       "using the version that it ran; nothing was changed",
                       evidence->member, (unsigned long long)evidence->applied, evidence->member);
    if (!keeps(comparison, evidence->possibly_applied, evidence->possible_term))
        add_unproven(comparison, evidence->member);
    buffer_add_u64le(&comparison->heard, evidence->node);
    return true;
}

static bool weigh_file(struct comparison *comparison, const char *file)
{
    struct buffer lines = {0};
    bool good = line_load(NULL, file, &lines) ||
                FAILURE(comparison->error, OFFLINE_ERROR, "cannot read %s: %s", file, strerror(errno));
    struct slice rest = buffer_slice(&lines);
    for (size_t number = 1; good && rest.size; number++) {
        struct slice line = slice_take_until(&rest, '\n');
        struct evidence evidence = {0};
        if (!line.size) continue;
        good =
            line_parse(fields, &evidence, line) && evidence.member[0]
                ? weigh(comparison, &evidence)
                : FAILURE(comparison->error, OFFLINE_ERROR,
                          "line %zu of the evidence is not the unchanged output of coordd recover --inspect",
                          number);
    }
    buffer_free(&lines);
    return good;
}

static void require_members(struct comparison *comparison, const struct raft_config *config)
{
    for (size_t i = 0; i < config->member_count; i++) {
        struct slice heard = buffer_slice(&comparison->heard);
        uint64_t node = 0;
        while (node != config->members[i].node && take_u64le(&heard, &node)) {
        }
        if (node != config->members[i].node) add_unproven(comparison, config->members[i].name);
    }
}

/* Requires the members of the last applied configuration, and those of all later ones. */
static void require_all(struct comparison *comparison)
{
    const struct raftlog_found *log = comparison->log;
    struct raft_config config = log->config;
    for (size_t i = 0; i < log->entry_count; i++) {
        if (log->entries[i].kind != RAFT_CONFIG) continue;
        if (log->entries[i].index > comparison->committed) require_members(comparison, &config);
        raft_config_decode(log->entries[i].payload, &config);
    }
    require_members(comparison, &config);
}

static bool accepts_unproven(const struct comparison *comparison)
{
    struct slice names = buffer_slice(&comparison->unproven);
    if (!names.size) return true;
    fprintf(
        stderr,
        "warning: no evidence shows how far these members have applied the log: %.*s. Any writes that they "
        "acknowledged after revision %llu would be lost, and locks that they granted could be granted "
        "again.\n",
        SLICE_ARGS(names), (unsigned long long)comparison->committed);
    return !comparison->unaccepted || FAILURE(comparison->error, OFFLINE_ERROR,
                                              "pass the output of coordd recover --inspect from every member "
                                              "in --evidence; if a member is lost, was "
                                              "killed or ran a version before 0.9, you can take the risk "
                                              "with --accept-loss %.*s; nothing was changed",
                                              SLICE_ARGS(names));
}

static bool has_failed_there(const struct evidence_check *check, char *error)
{
    struct crash_record crash;
    return (find_crash(check->data_dir, &check->contents->found, "recover", check->before, &crash) &&
            crash_record_is_of_this_program(&crash)) ||
           FAILURE(error, OFFLINE_ERROR,
                   "no recovery with this version has failed at entry %llu; first run coordd recover without "
                   "--before; nothing was changed",
                   (unsigned long long)check->before);
}

bool evidence_allows(struct evidence_check *check, char error[OFFLINE_ERROR])
{
    if (check->before && !has_failed_there(check, error)) return false;
    const struct raftlog_found *log = &check->contents->found;
    struct evidence own = own_evidence(check->data_dir, check->contents);
    struct comparison comparison = {.check = check,
                                    .log = log,
                                    .committed = own.applied,
                                    .kept = check->before ? check->before - 1 : last_index(log),
                                    .error = error};
    bool good = weigh(&comparison, &own) && (!check->file || weigh_file(&comparison, check->file));
    if (good) {
        require_all(&comparison);
        good = accepts_unproven(&comparison);
        check->is_lossless = !comparison.unproven.size;
    }
    buffer_free(&comparison.heard);
    buffer_free(&comparison.unproven);
    return good;
}
