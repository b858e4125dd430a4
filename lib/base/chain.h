/* The project's linked list. Its items embed their links, so it never allocates. A zeroed chain is empty,
 * and a chain can be moved by assignment, because no item points to it.
 *
 *     struct job { CHAIN_LINK(job) link; };
 *     CHAIN(job_chain, job) jobs = {0};
 *     CHAIN_APPEND(&jobs, job, link);
 *
 * Read `first`, `last`, `previous` and `next` directly; they are NULL at the ends. Every operation takes
 * constant time, and evaluates its arguments once. */
#ifndef COORDD_BASE_CHAIN_H
#define COORDD_BASE_CHAIN_H

#include <stddef.h>

/* NOLINTBEGIN(bugprone-macro-parentheses): Several arguments are names. */

/* The type `struct name`, which is a chain of `struct item`. `name` may be empty. */
#define CHAIN(name, item)                                                                                    \
    struct name {                                                                                            \
        struct item *first, *last;                                                                           \
    }
#define CHAIN_LINK(item)                                                                                     \
    struct {                                                                                                 \
        struct item *previous, *next;                                                                        \
    }

#define CHAIN_APPEND(chain, item, link) CHAIN_INSERT(chain, chain_->last, item, link)
#define CHAIN_PREPEND(chain, item, link) CHAIN_INSERT(chain, NULL, item, link)

/* Inserts `item` after `after`, or at the front if that is NULL. */
#define CHAIN_INSERT(chain, after, item, link)                                                               \
    do {                                                                                                     \
        __typeof__(chain) chain_ = (chain);                                                                  \
        __typeof__(chain_->first) item_ = (item), after_ = (after);                                          \
        item_->link.previous = after_;                                                                       \
        item_->link.next = after_ ? after_->link.next : chain_->first;                                       \
        *(item_->link.next ? &item_->link.next->link.previous : &chain_->last) = item_;                      \
        *(after_ ? &after_->link.next : &chain_->first) = item_;                                             \
    } while (0)

/* Removes an item, which must be in this chain, and zeroes its link. */
#define CHAIN_REMOVE(chain, item, link)                                                                      \
    do {                                                                                                     \
        __typeof__(chain) chain_ = (chain);                                                                  \
        __typeof__(chain_->first) item_ = (item), previous_ = item_->link.previous,                          \
                                  next_ = item_->link.next;                                                  \
        *(item_ == chain_->first ? &chain_->first : &previous_->link.next) = next_;                          \
        *(next_ ? &next_->link.previous : &chain_->last) = previous_;                                        \
        item_->link.previous = item_->link.next = NULL;                                                      \
    } while (0)

/* Moves all items of `other` to the end of `chain`. */
#define CHAIN_SPLICE(chain, other, link)                                                                     \
    do {                                                                                                     \
        __typeof__(chain) chain_ = (chain);                                                                  \
        __typeof__(other) other_ = (other);                                                                  \
        if (!other_->first) break;                                                                           \
        other_->first->link.previous = chain_->last;                                                         \
        *(chain_->last ? &chain_->last->link.next : &chain_->first) = other_->first;                         \
        chain_->last = other_->last;                                                                         \
        other_->first = other_->last = NULL;                                                                 \
    } while (0)

/* The first item that was appended since `mark` was the chain's `last`. This evaluates `mark` twice. */
#define CHAIN_SINCE(chain, mark, link) ((mark) ? (mark)->link.next : (chain)->first)

/* Declares `item` and visits each item in order. The body may remove or free `item`, but no other item. */
#define CHAIN_EACH(item, chain, link)                                                                        \
    for (__typeof__(*(chain)->first) *item = (chain)->first, *item##_next;                                   \
         item && (item##_next = item->link.next, 1); item = item##_next)

/* NOLINTEND(bugprone-macro-parentheses) */

#endif
