/* A borrowed range of bytes: a pointer and a size. A slice never owns its bytes. */
#ifndef COORDD_BASE_SLICE_H
#define COORDD_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct slice {
    const uint8_t *data; /* may be NULL only if size is 0 */
    size_t size;
};

/* The slice of a string literal, without its NUL. */
#define SLICE(literal) ((struct slice){(const uint8_t *)("" literal), sizeof(literal) - 1})

/* Expands to the two arguments of printf's %.*s. */
#define SLICE_ARGS(s) (int)(s).size, (const char *)((s).size ? (const void *)(s).data : (const void *)"")

static inline struct slice slice_of(const void *data, size_t size)
{
    return (struct slice){(const uint8_t *)data, size};
}

static inline struct slice slice_text(const char *text)
{
    return slice_of(text, strlen(text));
}

static inline bool slice_equal(struct slice a, struct slice b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

static inline bool slice_is(struct slice a, const char *text)
{
    return slice_equal(a, slice_text(text));
}

/* Compares bytewise, and sorts a prefix before the longer slice. This is the order of keys in the state
 * store. */
static inline int slice_compare(struct slice a, struct slice b)
{
    size_t shorter = a.size < b.size ? a.size : b.size;
    int order = shorter ? memcmp(a.data, b.data, shorter) : 0;
    return order ? order : (a.size > b.size) - (a.size < b.size);
}

static inline bool slice_starts_with(struct slice a, struct slice prefix)
{
    return a.size >= prefix.size && (prefix.size == 0 || memcmp(a.data, prefix.data, prefix.size) == 0);
}

static inline struct slice slice_skip(struct slice a, size_t count)
{
    return count ? slice_of(a.data + count, a.size - count) : a;
}

/* Returns the bytes before the first `end`, and leaves those after it in *text. If there is no `end`, it
 * consumes and returns the whole text. */
static inline struct slice slice_take_until(struct slice *text, char end)
{
    if (!text->size) return *text;
    const uint8_t *at = memchr(text->data, end, text->size);
    struct slice taken = slice_of(text->data, at ? (size_t)(at - text->data) : text->size);
    size_t consumed = taken.size + (at != NULL);
    *text = slice_of(text->data + consumed, text->size - consumed);
    return taken;
}

/* Consumes the first byte if it is one of `any`. */
static inline bool slice_take_any(struct slice *text, const char *any)
{
    if (!text->size || !text->data[0] || !strchr(any, text->data[0])) return false;
    *text = slice_skip(*text, 1);
    return true;
}

static inline bool slice_starts_with_digit(struct slice text)
{
    return text.size && text.data[0] >= '0' && text.data[0] <= '9';
}

/* Consumes up to `digits` decimal digits and returns their value, or 0 if there are none. */
static inline uint64_t slice_take_number(struct slice *text, size_t digits)
{
    uint64_t number = 0;
    for (; digits && slice_starts_with_digit(*text); digits--, *text = slice_skip(*text, 1))
        number = number * 10 + (uint64_t)(text->data[0] - '0');
    return number;
}

/* Returns the value of a hexadecimal digit, or -1 for any other byte. */
static inline int hex_value(uint8_t digit)
{
    if (digit >= '0' && digit <= '9') return digit - '0';
    digit |= 0x20;
    return digit >= 'a' && digit <= 'f' ? digit - 'a' + 10 : -1;
}

#endif
