#include "api/metrics/busiest.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/map.h"
#include "base/memory.h"

#include <stdio.h>

struct busiest {
    struct map by_hash;
    size_t figures_size, max, count, hand; /* hand: where the last place was looked for */
    uint8_t *figures;
};

struct busiest *busiest_new(size_t figures_size, size_t max)
{
    struct busiest *busiest = memory_new(sizeof *busiest);
    CHECK(figures_size >= sizeof(struct busiest_name) && max);
    *busiest =
        (struct busiest){.figures_size = figures_size, .max = max, .figures = memory_new(max * figures_size)};
    return busiest;
}

void busiest_free(struct busiest *busiest)
{
    map_free(&busiest->by_hash);
    free(busiest->figures);
    free(busiest);
}

static struct busiest_name *at(const struct busiest *busiest, size_t position)
{
    return (struct busiest_name *)(void *)(busiest->figures + position * busiest->figures_size);
}

static struct busiest_name *place(struct busiest *busiest)
{
    if (busiest->count < busiest->max) return at(busiest, busiest->count++);
    for (;; busiest->hand++) {
        struct busiest_name *found = at(busiest, busiest->hand % busiest->max);
        found->lately /= 2;
        if (found->lately || found->shown) continue;
        busiest->hand++;
        if (found->hash) busiest_forget(busiest, found);
        return found;
    }
}

static uint32_t hash_of(struct slice name)
{
    uint32_t hash = crc32c(0, name.data, name.size);
    return hash ? hash : 1;
}

static bool is_named(const struct busiest_name *found, struct slice name)
{
    return slice_equal(name, slice_of(found->name, found->size));
}

void *busiest_find(const struct busiest *busiest, struct slice name)
{
    struct busiest_name *found = map_get(&busiest->by_hash, hash_of(name));
    return found && is_named(found, name) ? found : NULL;
}

void *busiest_use(struct busiest *busiest, struct slice name)
{
    uint32_t hash = hash_of(name);
    struct busiest_name *found = map_get(&busiest->by_hash, hash);
    if (found && !is_named(found, name)) return NULL;
    if (!found) {
        CHECK(name.size <= sizeof found->name);
        found = place(busiest);
        memset(found, 0, busiest->figures_size);
        found->hash = hash;
        found->size = (uint8_t)name.size;
        memcpy(found->name, name.data, name.size);
        map_put(&busiest->by_hash, hash, found);
    }
    found->lately++;
    found->fresh = false;
    return found;
}

void busiest_forget(struct busiest *busiest, struct busiest_name *entry)
{
    map_remove(&busiest->by_hash, entry->hash);
    *entry = (struct busiest_name){0};
}

struct busiest_name *busiest_next(const struct busiest *busiest, size_t *position)
{
    while (*position < busiest->count) {
        struct busiest_name *entry = at(busiest, (*position)++);
        if (entry->hash) return entry;
    }
    return NULL;
}

bool busiest_outranks(const struct busiest_name *one, const struct busiest_name *other)
{
    if (one->trouble != other->trouble) return one->trouble > other->trouble;
    return one->weight + one->extent > other->weight + other->extent;
}

size_t busiest_shown(const struct busiest *busiest, void **figures, size_t max)
{
    size_t count = 0;
    for (size_t i = 0; i < busiest->count; i++) {
        struct busiest_name *name = at(busiest, i);
        if (!name->hash || (count == max && !busiest_outranks(name, figures[max - 1]))) continue;
        if (count < max) count++;
        size_t to = count - 1;
        for (; to && busiest_outranks(name, figures[to - 1]); to--) figures[to] = figures[to - 1];
        figures[to] = name;
    }
    return count;
}

void label_value(struct slice value, struct buffer *out)
{
    buffer_add_byte(out, '"');
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte == '\\' || byte == '"') buffer_add_byte(out, '\\');
        if (byte == '\n')
            buffer_add_text(out, "\\n");
        else
            buffer_add_byte(out, byte);
    }
    buffer_add_byte(out, '"');
}

void busiest_label(const struct busiest_name *name, const char *label, struct buffer *out)
{
    buffer_printf(out, "{%s=", label);
    label_value(slice_of(name->name, name->size), out);
}
