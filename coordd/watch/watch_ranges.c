/* The interval tree that finds the ranges around a path. It is a treap that is ordered by the start of each
 * range, and each node knows the greatest end in its subtree. The priorities do not depend on the ranges, so
 * no choice of ranges unbalances it. */
#include "coordd/watch/watch_internal.h"

/* This is the finalizer of SplitMix64. */
static uint64_t priority(const struct range *range)
{
    uint64_t bits = range->serial;
    bits = (bits ^ (bits >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    bits = (bits ^ (bits >> 27)) * UINT64_C(0x94d049bb133111eb);
    return bits ^ (bits >> 31);
}

static bool precedes(const struct range *a, const struct range *b)
{
    int order = slice_compare(a->from, b->from);
    return order ? order < 0 : a->serial < b->serial;
}

/* Recomputes `highest` after a child has changed. */
static struct range *update(struct range *node)
{
    node->highest = node->to;
    if (node->left && slice_compare(node->left->highest, node->highest) > 0)
        node->highest = node->left->highest;
    if (node->right && slice_compare(node->right->highest, node->highest) > 0)
        node->highest = node->right->highest;
    return node;
}

/* Divides a tree into the nodes before `pivot` and those after it. */
static void split(struct range *node, const struct range *pivot, struct range **before, struct range **after)
{
    if (!node) {
        *before = *after = NULL;
    } else if (precedes(node, pivot)) {
        split(node->right, pivot, &node->right, after);
        *before = update(node);
    } else {
        split(node->left, pivot, before, &node->left);
        *after = update(node);
    }
}

static struct range *merge(struct range *before, struct range *after)
{
    if (!before || !after) return before ? before : after;
    if (priority(before) > priority(after)) {
        before->right = merge(before->right, after);
        return update(before);
    }
    after->left = merge(before, after->left);
    return update(after);
}

void ranges_add(struct ranges *ranges, struct range *range)
{
    struct range *before, *after;
    range->serial = ++ranges->serial;
    range->left = range->right = NULL;
    split(ranges->root, range, &before, &after);
    ranges->root = merge(merge(before, update(range)), after);
}

static struct range *without(struct range *node, const struct range *range)
{
    if (node == range) return merge(node->left, node->right);
    if (precedes(range, node))
        node->left = without(node->left, range);
    else
        node->right = without(node->right, range);
    return update(node);
}

void ranges_remove(struct ranges *ranges, struct range *range)
{
    ranges->root = without(ranges->root, range);
}

static size_t search(struct range *node, struct slice path, void (*found)(void *context, struct range *range),
                     void *context)
{
    if (!node) return 0;
    if (slice_compare(path, node->highest) >= 0) return 1;
    size_t inspected = 1 + search(node->left, path, found, context);
    if (slice_compare(path, node->from) < 0) return inspected;
    if (slice_compare(path, node->to) < 0) found(context, node);
    return inspected + search(node->right, path, found, context);
}

size_t ranges_find(const struct ranges *ranges, struct slice path,
                   void (*found)(void *context, struct range *range), void *context)
{
    return search(ranges->root, path, found, context);
}
