/* Prints the formats of rows, entries and peer frames as they are at one level, one fact on each line.
 *
 *     formats LEVEL OFFSET...
 *
 * Most records are private to their files, so formats.py finds them in this program's symbol table. Each OFFSET
 * is the distance of one record from level_raise_record. */
#include "base/check.h"
#include "coord/coord.h"
#include "coord/event.h"
#include "coord/level.h"
#include "coord/primitive/cluster.h"
#include "coordd/node/wire.h"
#include "coordd/peers/peer_frame.h"
#include "raft/message.h"

#include <stdio.h>
#include <stdlib.h>

#define NAMED(constant)                                                                                      \
    {                                                                                                        \
#constant, constant                                                                                  \
    }

static unsigned level;

/* --- tables --- */

/* A result or event whose fields all belong to later levels does not exist yet. Arguments always do. */
static const char *name_of(const struct record *record)
{
    size_t later = 0;
    while (record && later < record->field_count && record->fields[later].level > level) later++;
    return !record || (later && later == record->field_count) ? "-" : record->name;
}

static void print_field(const struct field *field)
{
    static const char *const types[] = {[FIELD_UINT] = "uint",
                                        [FIELD_DURATION] = "duration",
                                        [FIELD_TIME] = "time",
                                        [FIELD_LEASE] = "lease",
                                        [FIELD_REMAINING] = "remaining",
                                        [FIELD_CHOICE] = "choice",
                                        [FIELD_BOOL] = "bool",
                                        [FIELD_TEXT] = "text",
                                        [FIELD_NAME] = "name",
                                        [FIELD_CRON] = "cron",
                                        [FIELD_ZONE] = "zone",
                                        [FIELD_JSON] = "json",
                                        [FIELD_BYTES] = "bytes",
                                        [FIELD_TEXTS] = "texts",
                                        [FIELD_LEASES] = "leases",
                                        [FIELD_LIST] = "list",
                                        [FIELD_OPERATIONS] = "operations",
                                        [FIELD_RESULTS] = "results",
                                        [FIELD_RECORD] = "record"};
    CHECK(field->type < sizeof types / sizeof *types && types[field->type]);
    printf(" %u=%s:%s%s%s", field->number, field->name, field->flags & FIELD_SIGNED ? "signed_" : "",
           field->flags & FIELD_WALL_TIME ? "wall_" : "", types[field->type]);
    if (field->record) printf("(%s)", field->record->name);
    if (field->level) printf("@%u", field->level);
}

static void print_record(const struct record *record)
{
    if (!record) return;
    const struct field *end = record->fields + record->field_count;
    printf("record %s", record->name);
    for (const struct field *field = record->fields; field < end; field++)
        if (field->level <= level) print_field(field);
    printf("\n");
    for (const struct field *field = record->fields; field < end; field++) {
        if (field->level > level) continue;
        print_record(field->record);
        if (field->type != FIELD_CHOICE) continue;
        printf("choices %s.%s", record->name, field->name);
        for (const char *const *choice = field->choices; *choice; choice++) printf(" %s", *choice);
        printf("\n");
    }
}

static void print_primitive(const struct primitive *primitive)
{
    printf("primitive %s %u\n", primitive->name, primitive->code);
    for (size_t i = 0; i < primitive->operation_count; i++) {
        const struct operation *operation = &primitive->operations[i];
        if (operation->level > level) continue;
        printf("operation %s %u %s %s %s\n", operation->name, operation->code, operation->args->name,
               name_of(operation->result), name_of(operation->refusal));
    }
    for (size_t i = 0; i < primitive->event_count; i++) {
        const struct event_kind *event = &primitive->events[i];
        printf("event %s.%s %u %s\n", primitive->name, event->name, event->code, name_of(event->kept));
    }
}

static void print_numbers(void)
{
#define FRAME(kind, ...)                                                                                     \
    printf("frame %s %d %s\n", #kind, kind, wire_record(kind)->name);                                        \
    print_record(wire_record(kind));
#include "coordd/node/wire_frames.h"
#define X(name, number, status, code, ...) printf("outcome %s %d\n", code, number);
    OUTCOMES(X)
#undef X
#define X(name, since, about)                                                                                \
    if ((since) <= level) printf("rule %s %d\n", #name, since);
    LEVEL_RULES(X)
#undef X
    /* Frames carry these as plain numbers. */
    static const struct {
        const char *name;
        int value;
    } constants[] = {
        NAMED(WIRE_RAFT),
        NAMED(WIRE_NOTHING),
        NAMED(WIRE_RESULT),
        NAMED(WIRE_REFUSAL),
        NAMED(WIRE_TAKING),
        NAMED(WIRE_HAS),
        NAMED(WIRE_BAD),
        NAMED(RAFT_PRE_VOTE),
        NAMED(RAFT_PRE_VOTE_REPLY),
        NAMED(RAFT_VOTE),
        NAMED(RAFT_VOTE_REPLY),
        NAMED(RAFT_APPEND),
        NAMED(RAFT_APPEND_REPLY),
        NAMED(RAFT_TIMEOUT_NOW),
        NAMED(RAFT_COMMAND),
        NAMED(RAFT_NOOP),
        NAMED(RAFT_CONFIG),
        NAMED(RAFT_VOTER),
        NAMED(RAFT_LEARNER),
        NAMED(RAFT_OBSERVER),
        NAMED(PEER_VERSION),
        NAMED(PEER_MAC_SIZE),
        NAMED(PEER_REFUSES_VERSION),
        NAMED(PEER_REFUSES_SELF),
        NAMED(PEER_REFUSES_CLUSTER),
        NAMED(PEER_REFUSES_NODE),
        NAMED(PEER_REFUSES_SECRET),
        NAMED(PEER_REFUSES_NAME),
        NAMED(PEER_REFUSES_LEVEL),
        NAMED(PEER_REFUSES_TWIN),
    };
    for (size_t i = 0; i < sizeof constants / sizeof *constants; i++)
        printf("constant %s %d\n", constants[i].name, constants[i].value);
}

/* --- samples of the encodings that no table describes; each field has a different value --- */

static void print_bytes(const char *name, struct buffer *bytes)
{
    printf("bytes %s ", name);
    for (size_t i = 0; i < bytes->size; i++) printf("%02x", bytes->data[i]);
    printf("\n");
    bytes->size = 0;
}

static void print_raft_samples(struct buffer *out)
{
    const struct raft_entry entry = {
        .term = 300, .kind = RAFT_CONFIG, .chain = 9, .payload = SLICE("payload")};
    struct raft_message message = {.kind = RAFT_APPEND,
                                   .from = 1,
                                   .to = 2,
                                   .term = 301,
                                   .index = 400,
                                   .log_term = 500,
                                   .chain = 6,
                                   .commit = 700,
                                   .round = 800,
                                   .reject = true,
                                   .entries = &entry,
                                   .entry_count = 1};
    raft_message_encode(&message, out);
    print_bytes("raft_append", out);
    raft_message_encode(&(struct raft_message){.kind = RAFT_VOTE, .transfer = true}, out);
    print_bytes("raft_vote", out);
    raft_config_encode(
        &(struct raft_config){.members = {{7, RAFT_OBSERVER, "n1", "host:7401"}}, .member_count = 1}, out);
    print_bytes("raft_config", out);

    uint64_t session = 500;
    struct command command = {.time_ms = 200,
                              .operation = operation_cluster_raise,
                              .origin = 300,
                              .request = 400,
                              .args = &(struct level_raise_args){6},
                              .present = {&session, 1}};
    command_encode_at(&command, level, out);
    print_bytes("command", out);
}

static void print_link_samples(struct buffer *out)
{
    peer_greeting_encode(&(struct peer_greeting){.version = PEER_VERSION,
                                                 .secret = true,
                                                 .cluster = 2,
                                                 .from = 3,
                                                 .to = 4,
                                                 .nonce = "nonce",
                                                 .name = "n1",
                                                 .address = "host:7401",
                                                 .level = 5,
                                                 .process = 6},
                         out);
    print_bytes("peer_greeting", out);
    peer_refusal_encode(PEER_REFUSES_LEVEL, "text", out);
    print_bytes("peer_refusal", out);

    wire_encode(WIRE_DIGEST, &(struct wire_digest){.index = 1024, .digest = 5}, out);
    uint8_t head[PEER_HEAD_SIZE];
    peer_head_encode(buffer_slice(out), head);
    print_bytes("frame_body", out);
    buffer_add(out, head, sizeof head);
    print_bytes("frame_head", out);
    peer_head_toggle_parity(head);
    buffer_add(out, head, sizeof head);
    print_bytes("frame_head_with_parity", out);
}

int main(int argc, char **argv)
{
    CHECK(argc > 1);
    level = (unsigned)strtoul(argv[1], NULL, 10);
    for (int i = 2; i < argc; i++)
        print_record((const void *)((const char *)&level_raise_record + strtol(argv[i], NULL, 10)));
    for (size_t i = 0; primitives[i]; i++) print_primitive(primitives[i]);
    for (unsigned each = LEVEL_OLDEST; each <= level; each++)
        printf("tables %u %08llx\n", each, (unsigned long long)level_tables(each));
    print_numbers();
    struct buffer bytes = {0};
    print_raft_samples(&bytes);
    print_link_samples(&bytes);
    buffer_free(&bytes);
    return 0;
}
