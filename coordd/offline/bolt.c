#include "coordd/offline/bolt.h"

#include "base/buffer.h"
#include "base/hash.h"
#include "coordd/offline/bolt_layout.h"

#include <unistd.h>

enum { DEPTH_MAX = 64, PAGE_SIZE_MIN = 512, PAGE_SIZE_MAX = 65536, NODE_BYTES_MAX = 256 * 1024 * 1024 };

struct walk {
    const struct bolt *bolt;
    bolt_visitor *visit;
    void *context;
    uint64_t bytes_read, bytes_held;
    struct buffer last_key;
};

static bool read_at(int fd, uint64_t offset, void *data, size_t size)
{
    return pread(fd, data, size, (off_t)offset) == (ssize_t)size;
}

static bool read_meta(int fd, uint64_t offset, struct meta *meta)
{
    return read_at(fd, offset + sizeof(struct page_head), meta, sizeof *meta) && meta->magic == MAGIC &&
           meta->format == FORMAT;
}

bool bolt_recognizes(int fd)
{
    struct meta meta;
    return read_meta(fd, 0, &meta);
}

static bool is_intact(const struct meta *meta)
{
    return meta->checksum == hash_bytes(HASH_BEGIN, slice_of(meta, offsetof(struct meta, checksum)));
}

bool bolt_open(struct bolt *bolt, int fd, uint64_t size)
{
    struct meta meta, second;
    if (!read_meta(fd, 0, &meta) || !is_intact(&meta)) return false;
    if (read_meta(fd, meta.page_size, &second) && is_intact(&second) && second.transaction > meta.transaction)
        meta = second;
    *bolt = (struct bolt){fd, size, meta.page_size, meta.buckets.root};
    return meta.page_size >= PAGE_SIZE_MIN && meta.page_size <= PAGE_SIZE_MAX;
}

static bool walk_page(struct walk *walk, uint64_t id, unsigned depth);

static bool visit_pair(struct walk *walk, struct slice key, struct slice value)
{
    if (slice_compare(key, buffer_slice(&walk->last_key)) <= 0) return false;
    walk->last_key.size = 0;
    buffer_add_slice(&walk->last_key, key);
    return walk->visit(walk->context, key, value);
}

static bool walk_node(struct walk *walk, struct slice node, unsigned depth)
{
    struct page_head head;
    union element element;
    if (node.size < sizeof head) return false;
    memcpy(&head, node.data, sizeof head);
    uint64_t used = sizeof head + head.count * sizeof element;
    if (used > node.size || (head.kind != BRANCH_PAGE && head.kind != LEAF_PAGE)) return false;
    for (uint64_t i = 0, at = sizeof head; i < head.count; i++, at += sizeof element) {
        memcpy(&element, node.data + at, sizeof element);
        if (head.kind == BRANCH_PAGE) {
            if (!walk_page(walk, element.branch.child, depth + 1)) return false;
            continue;
        }
        uint64_t key_at = at + element.leaf.offset, value_at = key_at + element.leaf.key_size;
        if (key_at < used) return false; /* Overlapping values would multiply the size of the data. */
        used = value_at + element.leaf.value_size;
        if (used > node.size || !visit_pair(walk, slice_of(node.data + key_at, element.leaf.key_size),
                                            slice_of(node.data + value_at, element.leaf.value_size)))
            return false;
    }
    return true;
}

static bool walk_page(struct walk *walk, uint64_t id, unsigned depth)
{
    const struct bolt *bolt = walk->bolt;
    struct page_head head;
    if (depth > DEPTH_MAX || id >= bolt->size / bolt->page_size) return false;
    uint64_t offset = id * bolt->page_size;
    if (!read_at(bolt->fd, offset, &head, sizeof head) || head.id != id) return false;
    uint64_t size = (head.overflow + UINT64_C(1)) * bolt->page_size;
    walk->bytes_read += size;
    walk->bytes_held += size;
    if (size > bolt->size - offset || walk->bytes_read > bolt->size || walk->bytes_held > NODE_BYTES_MAX)
        return false;
    struct buffer node = {0};
    bool good = read_at(bolt->fd, offset, buffer_reserve(&node, size), size) &&
                walk_node(walk, slice_of(node.data, size), depth);
    buffer_free(&node);
    walk->bytes_held -= size;
    return good;
}

struct search {
    const char *name;
    bool found;
    struct walk bucket;
};

static bool visit_bucket(void *context, struct slice name, struct slice value)
{
    struct search *search = context;
    struct bucket_head head;
    if (!slice_is(name, search->name)) return true;
    if (value.size < sizeof head) return false;
    memcpy(&head, value.data, sizeof head);
    search->found = true;
    return head.root ? walk_page(&search->bucket, head.root, 0)
                     : walk_node(&search->bucket, slice_skip(value, sizeof head), 0);
}

enum bolt_result bolt_each(const struct bolt *bolt, const char *bucket, bolt_visitor *visit, void *context)
{
    struct search search = {.name = bucket, .bucket = {.bolt = bolt, .visit = visit, .context = context}};
    struct walk top = {.bolt = bolt, .visit = visit_bucket, .context = &search};
    bool good = walk_page(&top, bolt->root, 0);
    buffer_free(&top.last_key);
    buffer_free(&search.bucket.last_key);
    if (!good) return BOLT_FAILED;
    return search.found ? BOLT_DONE : BOLT_NO_BUCKET;
}
