#include "coord/codec/number_text.h"

#include "coord/codec/time_text.h"

enum { DIGITS_MAX = 32 };

/* A number's digits without the decimal point, which belongs before digits[point]. */
struct decimal {
    uint8_t digits[DIGITS_MAX + 1];
    size_t count;
    long point;
};

static size_t take_digits(struct slice *text, struct decimal *decimal)
{
    size_t taken = 0;
    for (; slice_starts_with_digit(*text); *text = slice_skip(*text, 1), taken++)
        if (decimal->count <= DIGITS_MAX) decimal->digits[decimal->count++] = text->data[0];
    return taken;
}

static bool take_exponent(struct slice *text, long *exponent)
{
    *exponent = 0;
    if (!text->size || (text->data[0] | 0x20) != 'e') return true;
    bool minus = text->size > 1 && text->data[1] == '-',
         sign = minus || (text->size > 1 && text->data[1] == '+');
    *text = slice_skip(*text, sign ? 2 : 1);
    if (!text->size || text->size > 2) return false;
    for (; text->size; *text = slice_skip(*text, 1)) {
        if (text->data[0] < '0' || text->data[0] > '9') return false;
        *exponent = *exponent * 10 + text->data[0] - '0';
    }
    if (minus) *exponent = -*exponent;
    return true;
}

static bool read_decimal(struct slice text, struct decimal *decimal)
{
    long exponent;
    decimal->point = (long)take_digits(&text, decimal);
    if (!decimal->point) return false;
    if (text.size && text.data[0] == '.') {
        text = slice_skip(text, 1);
        if (!take_digits(&text, decimal)) return false;
    }
    if (!take_exponent(&text, &exponent) || text.size || decimal->count > DIGITS_MAX) return false;
    decimal->point += exponent;
    while (decimal->count > 1 && decimal->digits[decimal->count - 1] == '0') decimal->count--;
    return decimal->point >= 0 && decimal->point <= DIGITS_MAX;
}

static size_t write_plain(const struct decimal *decimal, uint8_t *out)
{
    size_t size = 0, point = (size_t)decimal->point;
    if (!point) out[size++] = '0';
    for (size_t i = 0; i < point || i < decimal->count; i++) {
        if (i == point) out[size++] = '.';
        out[size++] = i < decimal->count ? decimal->digits[i] : '0';
    }
    return size;
}

struct slice number_plain(struct slice text, struct arena *arena)
{
    struct decimal decimal = {.count = 0};
    struct slice number = text_trim(text);
    bool plain = true;
    for (size_t i = 0; i < number.size && plain; i++) plain = number.data[i] >= '0' && number.data[i] <= '9';
    if (plain || !read_decimal(number, &decimal)) return plain ? number : text;
    uint8_t *out = arena_alloc(arena, 2 * DIGITS_MAX + 2);
    return slice_of(out, write_plain(&decimal, out));
}

bool number_from_text(struct slice text, uint64_t *number)
{
    struct decimal decimal = {.count = 0};
    *number = 0;
    if (!read_decimal(text_trim(text), &decimal) || decimal.count > (size_t)decimal.point) return false;
    for (size_t i = 0; i < (size_t)decimal.point; i++) {
        *number = *number * 10 + (i < decimal.count ? (uint64_t)(decimal.digits[i] - '0') : 0);
        if (*number >> 53) return false;
    }
    return true;
}
