#include "coord/lease/lease_rank.h"

#include "coord/grant/former.h"

/* Grants end when their lease is taken away. Only keys and former holders stay. */
static bool is_key(uint8_t code)
{
    return code != FORMER_CODE && primitive_by_code(code)->stays_on_taken_lease;
}

enum lease_contents lease_contents_of(struct rows *rows, uint64_t lease)
{
    struct apply apply = {.rows = rows};
    enum lease_contents contents = CONTAINS_NOTHING;
    struct slice key;
    for (uint8_t code = 0; lease_attachment_from(&apply, lease, code, &key); code++) {
        code = key.data[ATTACHMENT_HEAD - 1];
        if (is_key(code))
            contents = CONTAINS_KEYS;
        else if (code != lease_primitive.code)
            return CONTAINS_GRANT;
    }
    return contents;
}
