/* The layout of a bbolt file, which is little-endian like every machine that coordd runs on. */
#ifndef COORDD_OFFLINE_BOLT_LAYOUT_H
#define COORDD_OFFLINE_BOLT_LAYOUT_H

#include <stdint.h>

#define MAGIC UINT32_C(0xed0cdaed)
enum { FORMAT = 2, BRANCH_PAGE = 1, LEAF_PAGE = 2, META_PAGE = 4, FREE_LIST_PAGE = 16, BUCKET_ELEMENT = 1 };

struct page_head {
    uint64_t id;
    uint16_t kind, count;
    uint32_t overflow; /* the number of further pages that belong to this node */
};

struct bucket_head {
    uint64_t root, sequence; /* If `root` is 0, the bucket's only page follows this struct. */
};

struct meta {
    uint32_t magic, format, page_size, flags;
    struct bucket_head buckets;
    uint64_t free_list, pages, transaction, checksum;
};

/* An array of these follows the head of a page. An offset counts from the element to its key. */
union element {
    struct {
        uint32_t offset, key_size;
        uint64_t child;
    } branch;
    struct {
        uint32_t flags, offset, key_size, value_size;
    } leaf;
};

#endif
