/* What a process knows about the nodes of one list of endpoints. Forked children inherit it.
 *
 * The first nodes are the endpoints. If a host name has several addresses, each of them is a further node. The name
 * itself remains a node, whose address libcurl chooses, so the first request waits for no additional step. */
#ifndef COORDD_CLI_NODE_TABLE_H
#define COORDD_CLI_NODE_TABLE_H

#include "base/slice.h"
#include "coordd/cli/http/choice.h"
#include "coordd/cli/http/crowd.h"
#include "coordd/cli/http/retry.h"

enum { NODE_ADDRESS_SIZE = 64 };

struct node_entry {
    size_t endpoint;                 /* its index in endpoints.items */
    char address[NODE_ADDRESS_SIZE]; /* "" if libcurl chooses the address */
    uint64_t listed_ms;              /* when the addresses of this endpoint were last requested; 0: never */
    uint64_t looked_up_ms;           /* likewise, but without libcurl's cache */
    bool reported;                   /* The user knows that the node is foreign. */
    struct keepalives keepalives;
};

struct node_table {
    struct node_table *next;
    char *list;
    size_t endpoint_count, capacity;
    struct choice choice;
    struct crowd crowd;
    struct node_entry entries[]; /* indexed like choice.nodes */
};

/* Returns the same table for the same list. It is never freed, and its nodes never move. */
struct node_table *node_table_of(const char *list, size_t endpoint_count);
size_t node_table_count(const struct node_table *table);
/* Applies a lookup. Each address is followed by a space. If there is none, the previous addresses remain. */
void node_table_set_addresses(struct node_table *table, size_t endpoint, struct slice addresses);

#endif
