/* The status and the lists of the Auth service, which also show the operator's access tokens and policies.
 * auth_login.c and auth_users.c have the other methods. */
#include "api/etcd/rpc.h"

#include "coord/access/auth.h"
#include "coord/object/page.h"

/* --- AuthStatus --- */

static void send_status(struct rpc *rpc, const struct call *call, void *context)
{
    const struct auth_me *me = call->response.result;
    (void)context;
    if (call->response.outcome == OUTCOME_OK)
        rpc_send(rpc, &(struct etcd_auth_status_response){rpc_header(rpc, call->response.revision),
                                                          me->access_control});
    else
        rpc_fail_call(rpc, call);
}

static void auth_status(struct rpc *rpc, const void *message)
{
    (void)message;
    rpc_submit(rpc, rpc_call_new(rpc, operation_by_name(SLICE("auth.me"))), send_status, NULL);
}

/* --- UserList and RoleList ---
 *
 * The state is a buffer of names, as struct slice. */

static void request_page(struct rpc *rpc, const struct operation *list, struct slice cursor);

static void add_page(struct rpc *rpc, const struct call *call, void *context)
{
    const struct operation *list = call->request.operation;
    const struct record *item = list->result->fields[0].record;
    const struct page *page = call->response.result;
    struct buffer *names = context;
    if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
        return;
    }
    for (size_t i = 0; i < page->items.count; i++) {
        struct slice name = auth_name_for_etcd(item, (const char *)page->items.items + i * item->size);
        if (!rpc_reserve(rpc, sizeof name + name.size)) return;
        name = arena_copy(rpc_arena(rpc), name);
        buffer_add(names, &name, sizeof name);
    }
    struct etcd_header header = rpc_header(rpc, call->response.revision);
    const struct slice *all = (const void *)names->data;
    size_t count = names->size / sizeof *all;
    struct etcd_user_list_response users = {header, {.items = all, .count = count}};
    struct etcd_role_list_response roles = {header, {.items = all, .count = count}};
    if (page->cursor.size)
        request_page(rpc, list, page->cursor);
    else if (strcmp(list->name, "token.list") == 0)
        rpc_send(rpc, &users);
    else
        rpc_send(rpc, &roles);
}

static void request_page(struct rpc *rpc, const struct operation *list, struct slice cursor)
{
    struct call *call = rpc_call_new(rpc, list);
    ((struct page_args *)call->request.args)->cursor = arena_copy(&call->arena, cursor);
    rpc_submit(rpc, call, add_page, rpc_state(rpc));
}

static void user_list(struct rpc *rpc, const void *message)
{
    (void)message;
    request_page(rpc, operation_by_name(SLICE("token.list")), (struct slice){0});
}

static void role_list(struct rpc *rpc, const void *message)
{
    (void)message;
    request_page(rpc, operation_by_name(SLICE("policy.list")), (struct slice){0});
}

static void free_names(struct rpc *rpc)
{
    buffer_free(rpc_state(rpc));
}

const struct rpc_method etcd_auth_methods[] = {
    {.path = "/etcdserverpb.Auth/AuthStatus",
     .request = &etcd_empty_type,
     .response = &etcd_auth_status_response_type,
     .receive = auth_status},
    {.path = "/etcdserverpb.Auth/UserList",
     .request = &etcd_empty_type,
     .response = &etcd_user_list_response_type,
     .state_size = sizeof(struct buffer),
     .close = free_names,
     .receive = user_list},
    {.path = "/etcdserverpb.Auth/RoleList",
     .request = &etcd_empty_type,
     .response = &etcd_role_list_response_type,
     .state_size = sizeof(struct buffer),
     .close = free_names,
     .receive = role_list},
    {0},
};
