/* Publishes the status and the metrics of the node to the API threads at the end of each turn. */
#ifndef COORDD_NODE_VIEW_H
#define COORDD_NODE_VIEW_H

struct node;

void view_publish(struct node *node);
/* Other threads keep `why`, so it must be a constant. */
void view_publish_without_cluster(struct node *node, const char *why);

#endif
