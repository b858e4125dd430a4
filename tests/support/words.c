#include "tests/support/words.h"

struct slice words_take(struct slice *line)
{
    while (line->size && *line->data == ' ') *line = slice_skip(*line, 1);
    size_t size = 0;
    bool quoted = false;
    for (; size < line->size && (quoted || line->data[size] != ' '); size++)
        quoted ^= line->data[size] == '\'';
    struct slice word = slice_of(line->data, size);
    *line = slice_skip(*line, size);
    return word;
}

static struct slice unquoted(struct slice word)
{
    bool quoted = word.size >= 2 && word.data[0] == '\'' && word.data[word.size - 1] == '\'';
    return quoted ? slice_of(word.data + 1, word.size - 2) : word;
}

bool words_set(struct setting *setting, struct slice line)
{
    struct slice word;
    while ((word = words_take(&line)).size) {
        const uint8_t *equals = memchr(word.data, '=', word.size);
        size_t size = equals ? (size_t)(equals - word.data) : word.size;
        const struct field *field = record_field(setting->record, slice_of(word.data, size));
        if (!field || !equals) {
            setting->complaint = arena_printf(setting->arena, "unknown argument %.*s", SLICE_ARGS(word));
            return false;
        }
        struct slice value = slice_skip(word, size + 1);
        bool resets = record_changes(setting->record) && field->type == FIELD_UINT && slice_is(value, "null");
        if (!(resets ? setting_null(setting, field) : setting_text(setting, field, unquoted(value))))
            return false;
    }
    return setting_done(setting);
}

void *words_args(struct arena *arena, const struct operation *operation, const char *line)
{
    void *args = arena_alloc(arena, operation->args->size);
    struct setting setting = {.record = operation->args, .data = args, .arena = arena};
    return words_set(&setting, slice_text(line)) ? args : NULL;
}
