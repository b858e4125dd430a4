#include "coordd/cli/http/node_table.h"

#include "base/memory.h"

#include <stdio.h>
#include <string.h>

enum { ADDRESSES_MAX = 32 }; /* Further addresses are reached only through their name. */

struct node_table *node_table_of(const char *list, size_t endpoint_count)
{
    static struct node_table *tables;
    struct node_table *table = tables;
    while (table && strcmp(table->list, list) != 0) table = table->next;
    if (table) return table;
    size_t capacity = endpoint_count + ADDRESSES_MAX;
    table = memory_new(sizeof *table + capacity * sizeof *table->entries);
    table->list = memcpy(memory_new(strlen(list) + 1), list, strlen(list) + 1);
    table->endpoint_count = endpoint_count;
    table->capacity = capacity;
    for (size_t i = 0; i < endpoint_count; i++) table->entries[i].endpoint = i;
    choice_init(&table->choice, memory_new(capacity * sizeof *table->choice.nodes), endpoint_count);
    table->next = tables;
    tables = table;
    return table;
}

size_t node_table_count(const struct node_table *table)
{
    return (size_t)(table->choice.end - table->choice.nodes);
}

static bool contains(struct slice addresses, const char *address)
{
    while (addresses.size)
        if (slice_is(slice_take_until(&addresses, ' '), address)) return true;
    return false;
}

/* One IPv4 address and one IPv6 address belong to the same machine, and libcurl tries both. */
static bool has_several_machines(struct slice addresses)
{
    size_t counts[2] = {0};
    while (addresses.size) {
        struct slice address = slice_take_until(&addresses, ' ');
        counts[memchr(address.data, ':', address.size) != NULL]++;
    }
    return counts[0] > 1 || counts[1] > 1;
}

/* Returns the number of nodes if the endpoint has no further node with this address. */
static size_t find(const struct node_table *table, size_t endpoint, struct slice address)
{
    size_t i = table->endpoint_count;
    for (; i < node_table_count(table); i++)
        if (table->entries[i].endpoint == endpoint && slice_is(address, table->entries[i].address)) break;
    return i;
}

static void assign(struct node_table *table, size_t index, size_t endpoint, struct slice address)
{
    table->entries[index] = (struct node_entry){.endpoint = endpoint};
    snprintf(table->entries[index].address, NODE_ADDRESS_SIZE, "%.*s", SLICE_ARGS(address));
    choice_put_node(&table->choice, index);
}

static void add(struct node_table *table, size_t endpoint, struct slice address)
{
    size_t vacant = find(table, endpoint, SLICE(""));
    if (find(table, endpoint, address) == node_table_count(table) && vacant < table->capacity)
        assign(table, vacant, endpoint, address);
}

void node_table_set_addresses(struct node_table *table, size_t endpoint, struct slice addresses)
{
    /* A node whose address has vanished represents the name until it gets a new address. */
    for (size_t i = table->endpoint_count; addresses.size && i < node_table_count(table); i++) {
        const struct node_entry *entry = &table->entries[i];
        if (entry->endpoint == endpoint && *entry->address && !contains(addresses, entry->address))
            assign(table, i, endpoint, SLICE(""));
    }
    if (!has_several_machines(addresses)) return;
    /* The name normally leads to its first address, so the others are better successors. */
    struct slice first = slice_take_until(&addresses, ' ');
    while (addresses.size) add(table, endpoint, slice_take_until(&addresses, ' '));
    add(table, endpoint, first);
}
