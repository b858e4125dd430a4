/* Builds a document from the events of libyaml, which leaves types, aliases and duplicate keys to its caller. */
#include "coordd/cli/settings/document.h"

#include "base/blake2b.h"
#include "base/check.h"
#include "base/json.h"
#include "base/map.h"

#include <regex.h>
#include <yaml.h>

/* Booleans and numbers of YAML 1.1 or 1.2. The pattern is applied only to scalars that are not JSON. */
#define AMBIGUOUS                                                                                            \
    "^(yes|no|on|off|\\.nan|[-+]?(\\.inf|0x[0-9a-f_]+|0[ob][0-7_]+|([0-9][0-9_]*(:[0-5]?[0-9])*(\\.[0-9_]*)" \
    "?|\\.[0-9]+)(e[-+]?[0-9]+)?))$"
#define QUOTE_HINT "; put a value in quotes if it starts with * or @, or contains \": \""

struct reader {
    struct document *document;
    struct slice text;
    yaml_parser_t parser;
    yaml_event_t event;
    regex_t ambiguous;
    struct map anchors; /* struct document_value, by name_id */
    size_t expanded;    /* The memory that aliases stand for. */
};

static uint64_t name_id(struct slice name)
{
    return blake2b_number(name) | 1;
}

static const char *hint_for(struct slice text, size_t number)
{
    struct slice line = {0};
    while (number--) line = slice_take_until(&text, '\n');
    if (!line.size) return "";
    if (slice_starts_with(line, SLICE("```"))) return "; remove the Markdown fence";
    if (memchr(line.data, '\t', line.size)) return "; indent with spaces instead of tabs";
    if (memmem(line.data, line.size, "\xc2\xa0", 2)) return "; replace the no-break spaces with spaces";
    return memchr(line.data, '*', line.size) || memchr(line.data, '@', line.size) ? QUOTE_HINT : "";
}

static bool advance(struct reader *reader)
{
    yaml_parser_t *parser = &reader->parser;
    yaml_event_delete(&reader->event);
    if (yaml_parser_parse(parser, &reader->event)) return true;
    if (!parser->problem) fatal("out of memory");
    size_t line = parser->error == YAML_READER_ERROR ? document_line_at(reader->text, parser->problem_offset)
                                                     : parser->problem_mark.line + 1;
    char context[128] = "";
    if (parser->context)
        snprintf(context, sizeof context, " %s from line %zu", parser->context,
                 parser->context_mark.line + 1);
    return document_report(reader->document, line, "invalid YAML: %s%s%s", parser->problem, context,
                           hint_for(reader->text, line));
}

static bool reject(const struct reader *reader, const char *why)
{
    return document_report(reader->document, reader->event.start_mark.line + 1, "%s", why);
}

static bool check_tag(const struct reader *reader, const yaml_char_t *tag, const char *expected)
{
    return !tag || strcmp((const char *)tag, expected) == 0 ||
           reject(reader, "YAML tags are not supported; put a value that starts with ! in quotes");
}

static struct slice scalar_text(const struct reader *reader)
{
    return slice_of(reader->event.data.scalar.value, reader->event.data.scalar.length);
}

/* Returns an unquoted scalar as JSON, or an empty slice if it is a string. */
static struct slice literal_of(struct slice text, struct arena *arena)
{
    static const char *const spellings[][3] = {
        {"null", "Null", "NULL"}, {"null", "~", ""}, {"true", "True", "TRUE"}, {"false", "False", "FALSE"}};
    for (size_t i = 0; i < sizeof spellings / sizeof *spellings; i++)
        for (size_t k = 0; k < 3; k++)
            if (slice_is(text, spellings[i][k])) return slice_text(spellings[i][0]);
    struct json_fault fault;
    return json_check(text, arena, &fault) ? arena_copy(arena, text) : (struct slice){0};
}

static bool read_scalar(struct reader *reader, struct document_value *value)
{
    struct slice text = scalar_text(reader);
    bool plain = reader->event.data.scalar.plain_implicit;
    if (!check_tag(reader, reader->event.data.scalar.tag, YAML_STR_TAG)) return false;
    if (plain && memmem(text.data, text.size, ":\xc2\xa0", 3))
        return reject(reader, "a no-break space follows the colon; use a space, or put the value in quotes");
    if (plain) value->json = literal_of(text, reader->document->arena);
    if (value->json.size) return true;
    if (plain && regexec(&reader->ambiguous, (const char *)text.data, 0, NULL, 0) == 0)
        value->ambiguous = value;
    struct buffer json = {0};
    json_text(&(struct json){.out = &json}, text);
    value->json = arena_copy(reader->document->arena, buffer_slice(&json));
    buffer_free(&json);
    return true;
}

static void join_children(struct arena *arena, struct document_value *value, bool is_map)
{
    struct buffer json = {0};
    buffer_add_byte(&json, is_map ? '{' : '[');
    for (const struct document_value *child = value->first; child; child = child->next) {
        if (is_map) {
            json_text(&(struct json){.out = &json}, child->key);
            buffer_add_byte(&json, ':');
        }
        buffer_add_slice(&json, child->json);
        if (child->next) buffer_add_byte(&json, ',');
        if (!value->ambiguous) value->ambiguous = child->ambiguous;
    }
    buffer_add_byte(&json, is_map ? '}' : ']');
    value->json = arena_copy(arena, buffer_slice(&json));
    buffer_free(&json);
}

/* Reads the value that starts at the current event. Returns NULL after an error. */
static struct document_value *read_value(struct reader *reader, unsigned depth);

static bool read_list(struct reader *reader, struct document_value *list, unsigned depth)
{
    if (!check_tag(reader, reader->event.data.sequence_start.tag, YAML_SEQ_TAG)) return false;
    for (struct document_value **last = &list->first; advance(reader); last = &(*last)->next) {
        if (reader->event.type == YAML_SEQUENCE_END_EVENT) return true;
        *last = read_value(reader, depth + 1);
        if (!*last) break;
    }
    return false;
}

/* Appends the entries of `<<: *a` or `<<: [*a, *b]` whose keys the map does not have yet. */
static bool merge(struct reader *reader, const struct document_value *sources, struct map *keys,
                  struct document_value **last)
{
    for (const struct document_value *source = sources->json.data[0] == '[' ? sources->first : sources;
         source; source = source->next) {
        if (!document_is_map(source))
            return document_report(reader->document, sources->line, "<< needs a map or a list of maps");
        for (const struct document_value *entry = source->first; entry; entry = entry->next) {
            if (map_get(keys, name_id(entry->key))) continue;
            struct document_value *copy = arena_alloc(reader->document->arena, sizeof *copy);
            reader->expanded += sizeof *copy;
            *copy = *entry;
            copy->next = NULL;
            map_put(keys, name_id(copy->key), copy);
            *last = copy;
            last = &copy->next;
        }
    }
    return true;
}

static bool read_map(struct reader *reader, struct document_value *map, struct map *keys, unsigned depth)
{
    struct document_value **last = &map->first, *merged = NULL;
    if (!check_tag(reader, reader->event.data.mapping_start.tag, YAML_MAP_TAG)) return false;
    while (advance(reader)) {
        if (reader->event.type == YAML_MAPPING_END_EVENT) return !merged || merge(reader, merged, keys, last);
        if (reader->event.type != YAML_SCALAR_EVENT)
            return reject(reader, "a key must be a string; if this is a {{ template }}, render it first");
        struct slice key = arena_copy(reader->document->arena, scalar_text(reader));
        size_t line = reader->event.start_mark.line + 1;
        bool plain = reader->event.data.scalar.plain_implicit;
        if (plain && slice_starts_with(key, SLICE("\xc2\xa0")))
            return reject(reader, "the line is indented with no-break spaces; replace them with spaces");
        const struct document_value *earlier = map_get(keys, name_id(key));
        if (earlier)
            return document_report(reader->document, line, "duplicate key %.*s, which is also in line %zu",
                                   SLICE_ARGS(key), earlier->line);
        struct document_value *entry = advance(reader) ? read_value(reader, depth + 1) : NULL;
        if (!entry) break;
        entry->key = key;
        entry->line = line;
        map_put(keys, name_id(key), entry);
        if (plain && slice_is(key, "<<")) {
            merged = entry;
        } else {
            *last = entry;
            last = &entry->next;
        }
    }
    return false;
}

static bool read_alias(struct reader *reader, struct document_value *value)
{
    const struct document_value *anchored =
        map_get(&reader->anchors, name_id(slice_text((const char *)reader->event.data.alias.anchor)));
    if (!anchored) return reject(reader, "the alias has no complete anchor before it" QUOTE_HINT);
    *value = *anchored;
    value->next = NULL;
    reader->expanded += value->json.size;
    return reader->expanded <= DOCUMENT_MAX / 4 || reject(reader, "the aliases expand to more than 64 MiB");
}

/* Returns 0 if the value that starts with this event has no anchor. */
static uint64_t anchor_id(const yaml_event_t *event)
{
    const yaml_char_t *name = NULL;
    if (event->type == YAML_SCALAR_EVENT) name = event->data.scalar.anchor;
    if (event->type == YAML_SEQUENCE_START_EVENT) name = event->data.sequence_start.anchor;
    if (event->type == YAML_MAPPING_START_EVENT) name = event->data.mapping_start.anchor;
    return name ? name_id(slice_text((const char *)name)) : 0;
}

static struct document_value *read_value(struct reader *reader, unsigned depth)
{
    struct document_value *value = arena_alloc(reader->document->arena, sizeof *value);
    *value = (struct document_value){.line = reader->event.start_mark.line + 1};
    uint64_t anchor = anchor_id(&reader->event);
    bool read, is_map = reader->event.type == YAML_MAPPING_START_EVENT;
    if (reader->event.type == YAML_SCALAR_EVENT) {
        read = read_scalar(reader, value);
    } else if (reader->event.type == YAML_ALIAS_EVENT) {
        read = read_alias(reader, value);
    } else if (depth == JSON_DEPTH_MAX) {
        read = reject(reader, "the file is nested more than 32 levels deep");
    } else {
        struct map keys = {0};
        read = is_map ? read_map(reader, value, &keys, depth) : read_list(reader, value, depth);
        map_free(&keys);
        if (read) join_children(reader->document->arena, value, is_map);
    }
    if (anchor) map_put(&reader->anchors, anchor, value);
    return read ? value : NULL;
}

static bool read_stream(struct reader *reader)
{
    struct document_value **last = &reader->document->root;
    while (advance(reader)) {
        if (reader->event.type == YAML_STREAM_END_EVENT) return true;
        if (reader->event.type != YAML_DOCUMENT_START_EVENT) continue;
        struct document_value *root = advance(reader) ? read_value(reader, 0) : NULL;
        if (!root) break;
        if (document_is_null(root)) continue;
        *last = root;
        last = &root->next;
    }
    return false;
}

bool document_parse_yaml(struct document *document, struct slice utf8)
{
    struct reader reader = {.document = document, .text = utf8};
    CHECK(yaml_parser_initialize(&reader.parser));
    CHECK(regcomp(&reader.ambiguous, AMBIGUOUS, REG_EXTENDED | REG_ICASE | REG_NOSUB) == 0);
    yaml_parser_set_input_string(&reader.parser, utf8.data, utf8.size);
    bool read = read_stream(&reader);
    yaml_event_delete(&reader.event);
    yaml_parser_delete(&reader.parser);
    regfree(&reader.ambiguous);
    map_free(&reader.anchors);
    return read;
}
