/* The question of a response that still lacks the remaining TTLs of the leases that it names. */
#ifndef COORDD_NODE_REQUEST_READS_QUESTION_TTLS_H
#define COORDD_NODE_REQUEST_READS_QUESTION_TTLS_H

struct node;

/* Takes the responses that pending.h has set aside. */
void question_ttls_add_all(struct node *node);

#endif
