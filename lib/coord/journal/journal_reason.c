/* What counts as the reason for an action. */
#include "coord/journal/journal.h"

#include "coord/access/access.h"

/* The result decides what rows hold, so this list can change only with a rule. */
static bool is_blank(uint32_t code)
{
    static const uint32_t ranges[][2] = {{0, 0x20},        {0x7f, 0xa0},     {0xad, 0xad},
                                         {0x1680, 0x1680}, {0x2000, 0x200f}, {0x2028, 0x202f},
                                         {0x205f, 0x206f}, {0x3000, 0x3000}, {0xfeff, 0xfeff}};
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++)
        if (code >= ranges[i][0] && code <= ranges[i][1]) return true;
    return false;
}

bool journal_is_reason(struct slice text)
{
    for (size_t i = 0; i < text.size;) {
        uint32_t code = text.data[i++];
        if (code >= 0xf0) return true; /* No blank character has four bytes. */
        if (code >= 0xc0) code &= 0x1f;
        while (i < text.size && (text.data[i] & 0xc0) == 0x80) code = code << 6 | (text.data[i++] & 0x3fu);
        if (!is_blank(code)) return true;
    }
    return false;
}

bool journal_reason_applies(const struct caller *caller, const struct operation *operation)
{
    return caller->reason.size && !caller->stored && operation->kind == OPERATION_COMMAND && operation->may &&
           operation->may != MAY_PARTS;
}
