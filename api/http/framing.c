#include "api/http/framing.h"

#include <string.h>

/* A length above this bound exceeds every limit. Capping it there keeps the arithmetic from overflowing. */
#define LENGTH_CAP (UINT64_MAX >> 5)

static void add_digit(struct framing *framing, unsigned base, unsigned digit)
{
    if (framing->remaining < LENGTH_CAP) framing->remaining = framing->remaining * base + digit;
}

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

static uint8_t lower_case(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? byte + ('a' - 'A') : byte;
}

/* --- the head of a request --- */

static enum framing_state begin_body(struct framing *framing)
{
    if (!framing->chunked) return framing->remaining ? FRAMING_BODY : FRAMING_END;
    framing->remaining = 0;
    return FRAMING_SIZE_START;
}

static enum framing_state scan_header_name(struct framing *framing, uint8_t byte)
{
    struct slice name = slice_of(framing->name, framing->name_size);
    if (byte == '\r') return FRAMING_HEADER_NAME;
    /* Both names that matter begin with one of these letters. */
    if (!name.size && byte != '\n' && lower_case(byte) != 'c' && lower_case(byte) != 't')
        return FRAMING_REST_OF_LINE;
    if (byte != '\n' && byte != ':' && name.size < sizeof framing->name) {
        framing->name[framing->name_size++] = (char)lower_case(byte);
        return FRAMING_HEADER_NAME;
    }
    framing->name_size = 0;
    if (byte == '\n') return name.size ? FRAMING_HEADER_NAME : begin_body(framing);
    if (slice_is(name, "content-length")) return FRAMING_CONTENT_LENGTH;
    framing->chunked |= slice_is(name, "transfer-encoding"); /* h2o rejects every other coding. */
    return FRAMING_REST_OF_LINE;
}

static enum framing_state scan_content_length(struct framing *framing, uint8_t byte)
{
    if (is_digit(byte)) add_digit(framing, 10, byte - '0');
    return byte == '\n' ? FRAMING_HEADER_NAME : FRAMING_CONTENT_LENGTH;
}

/* --- a chunked body --- */

static bool is_text(uint8_t byte)
{
    return byte == '\t' || (byte >= ' ' && byte != 0x7f);
}

static bool is_token(uint8_t byte)
{
    return byte > ' ' && byte < 0x7f && !strchr("\"(),/:;<=>?@[\\]{}", byte);
}

/* The byte must be the CR of a CRLF, after which the scanner continues in the state `next`. */
static enum framing_state end_line(struct framing *framing, uint8_t byte, enum framing_state next)
{
    framing->after_line = next;
    return byte == '\r' ? FRAMING_LINE_FEED : FRAMING_MALFORMED;
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

/* After the size and after each extension comes another extension or the end of the line. The RFC allows no
 * blanks before the end of the line, but some clients pad the size, and those blanks are unambiguous. */
static enum framing_state scan_before_extension(struct framing *framing, uint8_t byte)
{
    if (is_blank(byte)) return FRAMING_BEFORE_EXTENSION;
    if (byte == ';') return FRAMING_NAME_START;
    return end_line(framing, byte, framing->remaining ? FRAMING_DATA : FRAMING_TRAILER_START);
}

/* An extension is a name, optionally followed by `=` and a token or a quoted string. */
static enum framing_state scan_extension(struct framing *framing, uint8_t byte)
{
    enum framing_state state = framing->state;
    if (state == FRAMING_QUOTED && byte == '"') return FRAMING_BEFORE_EXTENSION;
    if (state == FRAMING_QUOTED && byte == '\\') return FRAMING_ESCAPED;
    if (state == FRAMING_QUOTED || state == FRAMING_ESCAPED)
        return is_text(byte) ? FRAMING_QUOTED : FRAMING_MALFORMED;
    if (state == FRAMING_VALUE_START && byte == '"') return FRAMING_QUOTED;
    if (state == FRAMING_NAME_START || state == FRAMING_VALUE_START) {
        if (is_blank(byte)) return state;
        if (!is_token(byte)) return FRAMING_MALFORMED;
        return state == FRAMING_NAME_START ? FRAMING_NAME : FRAMING_VALUE;
    }
    if (state != FRAMING_AFTER_NAME && is_token(byte)) return state;
    if (state != FRAMING_VALUE && is_blank(byte)) return FRAMING_AFTER_NAME;
    if (state != FRAMING_VALUE && byte == '=') return FRAMING_VALUE_START;
    return scan_before_extension(framing, byte);
}

static bool add_hex_digit(struct framing *framing, uint8_t byte)
{
    uint8_t letter = lower_case(byte);
    if (!is_digit(byte) && (letter < 'a' || letter > 'f')) return false;
    add_digit(framing, 16, is_digit(byte) ? byte - (unsigned)'0' : letter - (unsigned)'a' + 10);
    return true;
}

/* --- the scanner --- */

/* Returns the state after one byte. */
static enum framing_state scan_byte(struct framing *framing, uint8_t byte)
{
    switch (framing->state) {
    case FRAMING_BEFORE_REQUEST:
        return byte == '\r' || byte == '\n' ? FRAMING_BEFORE_REQUEST : FRAMING_REST_OF_LINE;
    case FRAMING_HEADER_NAME:
        return scan_header_name(framing, byte);
    case FRAMING_CONTENT_LENGTH:
        return scan_content_length(framing, byte);
    case FRAMING_REST_OF_LINE:
        return byte == '\n' ? FRAMING_HEADER_NAME : FRAMING_REST_OF_LINE;
    case FRAMING_BODY:
        return --framing->remaining ? FRAMING_BODY : FRAMING_END;
    case FRAMING_SIZE_START:
        return add_hex_digit(framing, byte) ? FRAMING_SIZE : FRAMING_MALFORMED;
    case FRAMING_SIZE:
        return add_hex_digit(framing, byte) ? FRAMING_SIZE : scan_before_extension(framing, byte);
    case FRAMING_BEFORE_EXTENSION:
        return scan_before_extension(framing, byte);
    case FRAMING_NAME_START:
    case FRAMING_NAME:
    case FRAMING_AFTER_NAME:
    case FRAMING_VALUE_START:
    case FRAMING_VALUE:
    case FRAMING_QUOTED:
    case FRAMING_ESCAPED:
        return scan_extension(framing, byte);
    case FRAMING_DATA:
        return --framing->remaining ? FRAMING_DATA : FRAMING_AFTER_DATA;
    case FRAMING_AFTER_DATA:
        return end_line(framing, byte, FRAMING_SIZE_START);
    case FRAMING_TRAILER_START:
        return is_token(byte) ? FRAMING_TRAILER_NAME : end_line(framing, byte, FRAMING_END);
    case FRAMING_TRAILER_NAME:
        if (byte == ':') return FRAMING_TRAILER_VALUE;
        return is_token(byte) ? FRAMING_TRAILER_NAME : FRAMING_MALFORMED;
    case FRAMING_TRAILER_VALUE:
        return is_text(byte) ? FRAMING_TRAILER_VALUE : end_line(framing, byte, FRAMING_TRAILER_START);
    case FRAMING_LINE_FEED:
        return byte == '\n' ? framing->after_line : FRAMING_MALFORMED;
    case FRAMING_END:
    case FRAMING_MALFORMED:
        break;
    }
    return FRAMING_MALFORMED;
}

/* Skips the bytes that cannot change the state, but always leaves at least one byte for scan_byte. */
static struct slice skip_ahead(struct framing *framing, struct slice bytes)
{
    size_t count = bytes.size - 1;
    if (framing->state == FRAMING_REST_OF_LINE) {
        const uint8_t *end = memchr(bytes.data, '\n', count);
        return slice_skip(bytes, end ? (size_t)(end - bytes.data) : count);
    }
    if (framing->state != FRAMING_BODY && framing->state != FRAMING_DATA) return bytes;
    if (count >= framing->remaining) count = (size_t)framing->remaining - 1;
    framing->remaining -= count;
    return slice_skip(bytes, count);
}

void framing_scan(struct framing *framing, struct slice bytes)
{
    while (bytes.size && framing->state != FRAMING_MALFORMED) {
        bytes = skip_ahead(framing, bytes);
        framing->state = scan_byte(framing, bytes.data[0]);
        bytes = slice_skip(bytes, 1);
        if (framing->state == FRAMING_END) *framing = (struct framing){.requests = framing->requests + 1};
    }
}

bool framing_is_malformed(const struct framing *framing, uint64_t request)
{
    return framing->state == FRAMING_MALFORMED && request >= framing->requests;
}
