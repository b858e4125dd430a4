#include "coordd/cli/settings/declarations.h"

#include "api/call/body.h"
#include "base/blake2b.h"
#include "coord/codec/record_field.h"

enum { ENVELOPE_MAX = 2048 }; /* What a transaction adds to one body. */

/* Returns the line of the part of `value` that a path such as "rules[2].may" names. */
static size_t line_of(const struct document_value *value, struct slice path)
{
    const struct document_value *child = NULL;
    if (slice_take_any(&path, "[")) {
        uint64_t index = 0;
        for (struct slice digits = slice_take_until(&path, ']'); digits.size; digits = slice_skip(digits, 1))
            index = index * 10 + (digits.data[0] & 15u);
        for (child = value->first; child && index; index--) child = child->next;
    } else if (path.size) {
        size_t size = 0;
        slice_take_any(&path, ".");
        while (size < path.size && path.data[size] != '.' && path.data[size] != '[') size++;
        for (child = value->first; child && !slice_equal(child->key, slice_of(path.data, size));)
            child = child->next;
        path = slice_skip(path, size);
    }
    return child ? line_of(child, path) : value->line;
}

/* A setting whose type is text, a choice or a boolean has only one reading, as in `dedup: off`. */
static bool check_unambiguous(const struct document *document, const struct record *record,
                              const struct document_value *entry)
{
    const struct field *field = record_field(record, entry->key);
    if (!entry->ambiguous || (field && field->type >= FIELD_CHOICE && field->type != FIELD_JSON)) return true;
    return document_report(
        document, entry->ambiguous->line,
        "%.*s is ambiguous in YAML; put it in quotes, or write true, false or a plain decimal number",
        SLICE_ARGS(json_unquote(entry->ambiguous->json, document->arena)));
}

static bool parse_put(struct argument *argument, struct problem *problem, struct arena *arena,
                      const struct operation *put, struct slice name, struct slice body)
{
    *argument = (struct argument){
        .setting = {.record = put->args, .data = arena_alloc(arena, put->args->size), .arena = arena},
        .problem = problem,
        .shown = put->shown};
    return argument_text(argument, &put->args->fields[0], name) && body_parse(body, argument) &&
           argument_done(argument);
}

const void *declaration_args(struct arena *arena, enum section section, struct slice name, struct slice body)
{
    struct problem problem = {0};
    struct argument argument;
    return parse_put(&argument, &problem, arena, section_operation(section, "put"), name, body)
               ? argument.setting.data
               : NULL;
}

bool declaration_parse(enum section section, struct declaration *declaration, bool prints_warning)
{
    const struct document *document = declaration->document;
    const struct operation *put = section_operation(section, "put");
    const struct document_value *source = declaration->source;
    struct slice label =
        arena_printf(document->arena, "%s %.*s", section_names[section].singular, SLICE_ARGS(source->key));
    if (!document_is_map(source))
        return document_report(document, source->line,
                               "%.*s must be a map of settings; write {} for the defaults",
                               SLICE_ARGS(label));
    if (source->json.size > BODY_MAX - ENVELOPE_MAX)
        return document_report(document, source->line, "%.*s exceeds 1.5 MiB", SLICE_ARGS(label));
    for (const struct document_value *entry = source->first; entry; entry = entry->next) {
        if (!check_unambiguous(document, put->args, entry)) return false;
        if (slice_is(entry->key, "if_match"))
            return document_report(document, entry->line, "if_match is not a setting; remove it");
    }
    struct problem problem = {0};
    struct argument argument;
    if (!parse_put(&argument, &problem, document->arena, put, source->key, source->json))
        return document_report(document, line_of(source, problem.field), "%.*s: %.*s", SLICE_ARGS(label),
                               SLICE_ARGS(problem.detail));
    if (problem.warning.size && prints_warning)
        document_report(document, source->line, "warning: %.*s: %.*s", SLICE_ARGS(label),
                        SLICE_ARGS(problem.warning));
    declaration->doubts = problem.doubts.first;
    declaration->put = argument.setting;
    return true;
}

static bool add(const struct document *document, enum section section, const struct document_value *source,
                struct declarations *declarations)
{
    uint64_t id = blake2b_number(source->key) | 1;
    const struct declaration *earlier = map_get(&declarations->by_name[section], id);
    if (earlier)
        return document_report(document, source->line,
                               "%s %.*s is also declared in %s:%zu; remove one of the two",
                               section_names[section].singular, SLICE_ARGS(source->key),
                               earlier->document->name, earlier->source->line);
    struct declaration *added = arena_alloc(document->arena, sizeof *added);
    *added = (struct declaration){.document = document, .source = source};
    if (declarations->last[section])
        declarations->last[section]->next = added;
    else
        declarations->first[section] = added;
    declarations->last[section] = added;
    map_put(&declarations->by_name[section], id, added);
    declarations->count++;
    return declaration_parse(section, added, true);
}

static bool read_section(const struct document *document, const struct document_value *map,
                         struct declarations *declarations)
{
    enum section section = 0;
    while (section < SECTIONS && !slice_is(map->key, section_names[section].plural)) section++;
    if (section == SECTIONS)
        return document_report(document, map->line,
                               "unknown section %.*s; use queues, schedules, groups, quotas or policies",
                               SLICE_ARGS(map->key));
    if (!document_is_map(map) && !document_is_null(map))
        return document_report(document, map->line, "%.*s must be a map from names to settings",
                               SLICE_ARGS(map->key));
    declarations->has_section[section] = true;
    bool valid = true;
    for (const struct document_value *source = map->first; source; source = source->next)
        valid &= add(document, section, source, declarations);
    return valid;
}

static bool read_root(const struct document *document, const struct document_value *root,
                      struct declarations *declarations)
{
    if (!document_is_map(root))
        return document_report(document, root->line,
                               "the file must be a map with queues, schedules, groups, quotas or policies");
    bool valid = true;
    for (const struct document_value *map = root->first; map; map = map->next)
        if (!slice_starts_with(map->key, SLICE("x-"))) valid &= read_section(document, map, declarations);
    return valid;
}

bool declarations_read(const struct document *document, struct declarations *declarations)
{
    for (const struct document_value *root = document->root; root; root = root->next)
        if (!read_root(document, root, declarations)) return false;
    return true;
}

bool declarations_report_doubts(struct declarations *declarations, const struct declaration *rejected,
                                struct slice path)
{
    bool found = false;
    for (enum section section = 0; section < SECTIONS; section++)
        for (struct declaration *each = declarations->first[section]; each; each = each->next)
            for (; each->doubts; each->doubts = each->doubts->link.next) {
                if (!each->doubts->detail.size) continue;
                bool is_error = each == rejected && slice_equal(each->doubts->path, path);
                document_report(each->document, line_of(each->source, each->doubts->path), "%s%s %.*s: %.*s",
                                is_error ? "" : "warning: ", section_names[section].singular,
                                SLICE_ARGS(each->source->key), SLICE_ARGS(each->doubts->detail));
                found |= is_error;
            }
    return found;
}

void declarations_free(struct declarations *declarations)
{
    for (enum section section = 0; section < SECTIONS; section++) map_free(&declarations->by_name[section]);
}

bool declaration_sets(const struct declaration *declaration, const struct field *field)
{
    return declaration->put.given >> (field - declaration->put.record->fields) & 1;
}

struct slice declaration_target(enum section section, const struct declaration *declaration)
{
    const struct field *field = record_field(
        declaration->put.record, slice_text(section == SECTION_SCHEDULES ? "queue" : "dead_letter"));
    return field ? slice_at(field, declaration->put.data) : (struct slice){0};
}
