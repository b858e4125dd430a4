#include "coord/lease/lease_rank.h"

#include "coord/primitive/kv/kv.h"

enum lease_contents lease_contents_of(struct rows *rows, uint64_t lease)
{
    struct apply apply = {.rows = rows};
    enum lease_contents contents = CONTAINS_NOTHING;
    struct slice key;
    for (uint8_t code = 0; lease_attachment_from(&apply, lease, code, &key); code++) {
        code = key.data[ATTACHMENT_HEAD - 1];
        if (code == KV_CODE)
            contents = CONTAINS_KEYS;
        else if (code != lease_primitive.code)
            return CONTAINS_GRANT;
    }
    return contents;
}
