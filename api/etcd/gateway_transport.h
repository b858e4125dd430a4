/* etcd's JSON gateway as a guest of the HTTP front end. */
#ifndef COORDD_API_ETCD_GATEWAY_TRANSPORT_H
#define COORDD_API_ETCD_GATEWAY_TRANSPORT_H

#include "api/http/http.h"

extern __thread struct rpc_host *etcd_rpcs; /* the RPCs of this API thread */

/* Writes queued responses and delivers further messages. Returns true if it did anything, in which case h2o's loop
 * must run without waiting. */
bool gateway_proceed(void);

/* The callbacks of struct http_guest. */
const struct page *gateway_find_page(struct slice path);
void gateway_serve(struct request *request, const struct request_head *head, struct slice path);
void gateway_abandon(struct request *request);
struct reply gateway_reply_to_problem(const struct problem *problem, struct buffer *body);

#endif
