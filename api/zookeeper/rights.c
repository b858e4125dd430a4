/* Decides which events a connection may see. The state machine checks requests, but the feed has the events of all
 * clients. Each connection therefore keeps a copy of its caller's rules, until the feed reports a change of rights. */
#include "api/zookeeper/port.h"

#include "coord/access/auth.h"
#include "coord/access/rule_set.h"

static struct zk_client *owner_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct zk_client, identity.lookup);
}

void zk_rights_forget(struct zk_client *client)
{
    exchange_close(&client->identity.lookup);
    client->order.suspended = true;
    zk_client_wake(client);
}

static void keep_rules(struct zk_identity *identity, struct list rules)
{
    buffer_free(&identity->rules);
    for (size_t i = 0; i < rules.count; i++) {
        size_t before = identity->rules.size;
        rule_set_pack((struct list){(struct access_rule *)rules.items + i, 1}, &identity->rules);
        struct identity one = {.rules = slice_skip(buffer_slice(&identity->rules), before)};
        if (!identity_may_some(&one, MAY_READ, SLICE(ZNODE_PREFIX "/"))) identity->rules.size = before;
    }
}

static void found(struct exchange *exchange, struct call *call)
{
    struct zk_client *client = owner_of(exchange);
    const struct auth_me *me = call->response.result;
    if (!zk_call_succeeded(exchange, call)) return;
    client->identity.reads_all = me->all;
    client->identity.is_admin = call->request.caller->kind == CALLER_ADMIN;
    client->stalled_ms = 0;
    keep_rules(&client->identity, me->rules);
    zk_order_resume(&client->order);
}

static void failed(struct exchange *exchange, const struct problem *problem)
{
    exchange_close(exchange);
    if (zk_call_may_repeat(owner_of(exchange), false, problem)) zk_call_postpone(owner_of(exchange));
}

void zk_rights_look_up(struct zk_client *client)
{
    static const struct protocol protocol = {
        .encode_response = zk_call_no_encoding, .send_response = found, .send_error = failed};
    if (client->identity.lookup.operation) return;
    struct request_info info = zk_call_info(client);
    struct call *call = zk_call_new(operation_by_name(SLICE("auth.me")), NULL);
    call->request.stale = true;
    zk_call_submit(&client->identity.lookup, &client->connection.client, &protocol, call, &info);
}

static bool policies_allow(const struct zk_identity *identity, struct slice path)
{
    uint8_t space[256];
    struct buffer object = BUFFER_ON(space);
    buffer_add_text(&object, ZNODE_PREFIX);
    buffer_add_slice(&object, path);
    bool allowed = identity_may(&(struct identity){.rules = buffer_slice(&identity->rules)}, MAY_READ,
                                buffer_slice(&object), false);
    buffer_free(&object);
    return allowed;
}

bool zk_rights_allow(struct zk_order *order, const struct zk_change *change)
{
    const struct zk_identity *identity = &CONTAINER_OF(order, struct zk_client, order)->identity;
    if (zk_identity_is_missing(identity)) return false;
    if (!identity->reads_all && !policies_allow(identity, change->path)) return false;
    return !change->acl.size || identity->is_admin ||
           znode_acl_allows(change->acl, zk_identity_ids(identity), ZNODE_MAY_READ);
}
