#include "coordd/offline/bolt_writer.h"

#include "base/buffer.h"
#include "base/hash.h"
#include "base/memory.h"
#include "coordd/offline/bolt_layout.h"
#include "storage/disk.h"

enum { PAGE_BYTES = 4096, FREE_LIST_ID = 2 };

/* Keys and values, each with its size. In a branch, a value is the ID of a page. */
struct pairs {
    struct buffer bytes;
    size_t count, page_bytes;
};

struct bolt_writer {
    int fd, error;
    uint64_t next_id;
    struct pairs leaf, leaves, buckets;
};

struct bolt_writer *bolt_writer_new(int fd)
{
    struct bolt_writer *writer = memory_new(sizeof *writer);
    writer->fd = fd;
    writer->next_id = FREE_LIST_ID + 1;
    return writer;
}

static void add_pair(struct pairs *pairs, struct slice key, struct slice value)
{
    buffer_add_sized(&pairs->bytes, key);
    buffer_add_sized(&pairs->bytes, value);
    pairs->count++;
    pairs->page_bytes += sizeof(union element) + key.size + value.size;
}

static bool take_pair(struct slice *rest, struct slice *key, struct slice *value)
{
    return take_sized(rest, key) && take_sized(rest, value);
}

static bool fits(const struct pairs *node, struct slice key, struct slice value)
{
    return sizeof(struct page_head) + node->page_bytes + sizeof(union element) + key.size + value.size <=
           PAGE_BYTES;
}

static void clear(struct pairs *pairs)
{
    buffer_free(&pairs->bytes);
    *pairs = (struct pairs){0};
}

/* Returns the number of pages. */
static size_t write_pages(struct bolt_writer *writer, struct page_head head, struct slice body)
{
    size_t count = (sizeof head + body.size + PAGE_BYTES - 1) / PAGE_BYTES;
    uint8_t *pages = memory_new(count * PAGE_BYTES);
    head.overflow = (uint32_t)count - 1;
    memcpy(pages, &head, sizeof head);
    if (body.size) memcpy(pages + sizeof head, body.data, body.size);
    if (!writer->error)
        writer->error = disk_write(writer->fd, head.id * PAGE_BYTES, slice_of(pages, count * PAGE_BYTES));
    free(pages);
    return count;
}

/* Writes and clears the node, adds it to the level above unless that is NULL, and returns its ID. */
static uint64_t write_node(struct bolt_writer *writer, uint16_t kind, struct pairs *node, struct pairs *above)
{
    struct buffer body = {0}, data = {0};
    uint64_t id = writer->next_id;
    for (struct slice rest = buffer_slice(&node->bytes), key, value; take_pair(&rest, &key, &value);) {
        uint32_t offset = (uint32_t)(node->count * sizeof(union element) - body.size + data.size);
        union element element = {.branch = {offset, (uint32_t)key.size, 0}};
        if (above && !body.size) add_pair(above, key, slice_of(&id, sizeof id));
        buffer_add_slice(&data, key);
        if (kind == LEAF_PAGE) {
            uint32_t flags = node == &writer->buckets ? BUCKET_ELEMENT : 0;
            element = (union element){.leaf = {flags, offset, (uint32_t)key.size, (uint32_t)value.size}};
            buffer_add_slice(&data, value);
        } else {
            take_u64le(&value, &element.branch.child);
        }
        buffer_add(&body, &element, sizeof element);
    }
    buffer_add_slice(&body, buffer_slice(&data));
    writer->next_id +=
        write_pages(writer, (struct page_head){id, kind, (uint16_t)node->count, 0}, buffer_slice(&body));
    buffer_free(&body);
    buffer_free(&data);
    clear(node);
    return id;
}

/* Like bbolt, this lets a leaf span pages rather than give each large value its own. */
void bolt_writer_put(struct bolt_writer *writer, struct slice key, struct slice value)
{
    if (writer->leaf.count >= 2 && !fits(&writer->leaf, key, value))
        write_node(writer, LEAF_PAGE, &writer->leaf, &writer->leaves);
    add_pair(&writer->leaf, key, value);
}

/* Replaces a level with its parents, and returns the ID of the last one. bbolt needs two children in each. */
static uint64_t write_parents(struct bolt_writer *writer, struct pairs *level)
{
    struct pairs branch = {0}, parents = {0};
    for (struct slice rest = buffer_slice(&level->bytes), key, id; take_pair(&rest, &key, &id);) {
        if (rest.size && !fits(&branch, key, id)) write_node(writer, BRANCH_PAGE, &branch, &parents);
        add_pair(&branch, key, id);
    }
    uint64_t last = write_node(writer, BRANCH_PAGE, &branch, &parents);
    clear(level);
    *level = parents;
    return last;
}

void bolt_writer_end_bucket(struct bolt_writer *writer, const char *name)
{
    struct bucket_head head = {.root = write_node(writer, LEAF_PAGE, &writer->leaf, &writer->leaves)};
    while (writer->leaves.count > 1) head.root = write_parents(writer, &writer->leaves);
    clear(&writer->leaves);
    add_pair(&writer->buckets, slice_text(name), slice_of(&head, sizeof head));
}

int64_t bolt_writer_finish(struct bolt_writer *writer)
{
    struct meta meta = {MAGIC, FORMAT, PAGE_BYTES, .free_list = FREE_LIST_ID};
    meta.buckets.root = write_node(writer, LEAF_PAGE, &writer->buckets, NULL);
    meta.pages = writer->next_id;
    write_pages(writer, (struct page_head){.id = FREE_LIST_ID, .kind = FREE_LIST_PAGE}, SLICE(""));
    for (; meta.transaction < 2; meta.transaction++) {
        uint8_t covered[offsetof(struct meta, checksum)];
        memcpy(covered, &meta, sizeof covered);
        meta.checksum = hash_bytes(HASH_BEGIN, slice_of(covered, sizeof covered));
        write_pages(writer, (struct page_head){.id = meta.transaction, .kind = META_PAGE},
                    slice_of(&meta, sizeof meta));
    }
    int64_t result = writer->error ? writer->error : (int64_t)(meta.pages * PAGE_BYTES);
    free(writer);
    return result;
}
