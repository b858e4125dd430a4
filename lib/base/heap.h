/* An intrusive binary min-heap of timers, which the caller embeds in its own structs. A zero-initialized
 * heap is empty and ready for use. heap_free releases the heap's array but not the timers. */
#ifndef COORDD_BASE_HEAP_H
#define COORDD_BASE_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct timer {
    uint64_t at_ms;
    size_t place; /* 1-based position in the heap; 0 if the timer is not in it */
};

struct heap {
    struct timer **timers;
    size_t count, capacity;
};

/* Inserts the timer, or reschedules it if it is already in the heap. */
void heap_set(struct heap *heap, struct timer *timer, uint64_t at_ms);
/* Does nothing if the timer is not in the heap. */
void heap_remove(struct heap *heap, struct timer *timer);
/* Returns the earliest timer, or NULL if the heap is empty. */
struct timer *heap_first(const struct heap *heap);
void heap_free(struct heap *heap);

#define CONTAINER_OF(pointer, type, member) ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

#endif
