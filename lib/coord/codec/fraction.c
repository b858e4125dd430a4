#include "coord/codec/fraction.h"

#include "coord/codec/time_text.h"
#include "coord/level.h"

#include <stdio.h>

enum { PLACES = 6, DIGITS_MAX = 64, EXPONENT_MAX = 999 };

struct decimal {
    uint8_t digits[DIGITS_MAX];
    long count, point; /* The decimal point belongs before digits[point]. */
};

static void take_digits(struct slice *text, struct decimal *decimal)
{
    for (; slice_starts_with_digit(*text) && decimal->count < DIGITS_MAX; *text = slice_skip(*text, 1))
        decimal->digits[decimal->count++] = (uint8_t)(text->data[0] - '0');
}

static bool read_decimal(struct slice text, struct decimal *decimal)
{
    take_digits(&text, decimal);
    decimal->point = decimal->count;
    if (slice_take_any(&text, ".")) take_digits(&text, decimal);
    if (!decimal->count) return false;
    if (!slice_take_any(&text, "eE")) return !text.size;
    bool minus = slice_take_any(&text, "-");
    long exponent = 0;
    if (!minus) slice_take_any(&text, "+");
    if (!text.size) return false;
    for (; slice_starts_with_digit(text) && exponent <= EXPONENT_MAX; text = slice_skip(text, 1))
        exponent = exponent * 10 + text.data[0] - '0';
    decimal->point += minus ? -exponent : exponent;
    return !text.size;
}

bool fraction_from_text(struct slice text, uint64_t min, uint64_t max, uint64_t *stored)
{
    struct decimal decimal = {.count = 0};
    uint64_t millionths = 0;
    if (!read_decimal(text_trim(text), &decimal)) return false;
    long end = decimal.point + PLACES;
    for (long i = 0; i < end && millionths <= max * FRACTION_ONE; i++)
        millionths = millionths * 10 + (i < decimal.count ? decimal.digits[i] : 0);
    if (end >= 0 && end < decimal.count && decimal.digits[end] >= 5) millionths++;
    *stored = millionths % FRACTION_ONE ? FRACTION_MARK + millionths : millionths / FRACTION_ONE;
    return millionths >= min * FRACTION_ONE && millionths <= max * FRACTION_ONE;
}

uint64_t fraction_at_level(uint64_t stored, uint64_t level)
{
    return level >= FRACTION_LEVEL ? stored : (fraction_millionths(stored) + FRACTION_ONE - 1) / FRACTION_ONE;
}

void fraction_json(struct json *json, uint64_t stored)
{
    char text[32];
    uint64_t millionths = fraction_millionths(stored);
    size_t size =
        (size_t)snprintf(text, sizeof text, "%llu.%06llu", (unsigned long long)(millionths / FRACTION_ONE),
                         (unsigned long long)(millionths % FRACTION_ONE));
    while (text[size - 1] == '0') size--;
    json_raw(json, slice_of(text, size - (text[size - 1] == '.')));
}
