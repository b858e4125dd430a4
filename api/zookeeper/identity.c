/* Collects the identities of a connection for ACLs, and its caller for the policies. */
#include "api/zookeeper/port.h"

#include "api/zookeeper/jute.h"
#include "api/zookeeper/sasl.h"
#include "api/zookeeper/subject.h"
#include "base/base64.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/access/auth.h"

#include <openssl/sha.h>

enum { ID_BYTES_MAX = 1024, TOKEN_BYTES_MAX = 16 * 1024 };

/* --- identities --- */

struct list zk_identity_ids(const struct zk_identity *identity)
{
    return (struct list){identity->ids.data, identity->ids.size / sizeof(struct znode_id)};
}

struct slice zk_identity_sasl_name(const struct zk_identity *identity)
{
    struct list list = zk_identity_ids(identity);
    const struct znode_id *ids = list.items;
    for (size_t i = 0; i < list.count; i++)
        if (slice_is(ids[i].scheme, "sasl")) return ids[i].id;
    return (struct slice){0};
}

bool zk_port_is_closed(void)
{
    return dispatcher_view(&zk_thread.loop->dispatcher)->withheld[PORT_ZOOKEEPER] != 0;
}

bool zk_identity_is_missing(const struct zk_identity *identity)
{
    return !identity->verified && (zk_thread.port->options.require_auth || zk_port_is_closed());
}

bool zk_port_is_secured(void)
{
    return zk_thread.port->options.require_auth || dispatcher_view(&zk_thread.loop->dispatcher)->access_on;
}

static bool store_id(struct zk_identity *identity, const char *scheme, struct slice id)
{
    struct list list = zk_identity_ids(identity);
    const struct znode_id *ids = list.items;
    for (size_t i = 0; i < list.count; i++)
        if (slice_is(ids[i].scheme, scheme) && slice_equal(ids[i].id, id)) return true;
    if (list.count == ZNODE_IDS_MAX || id.size > ID_BYTES_MAX || !utf8_valid(id)) return false;
    struct buffer copy = {0};
    buffer_add_slice(&copy, id);
    buffer_add(&identity->ids, &(struct znode_id){slice_text(scheme), buffer_slice(&copy)}, sizeof *ids);
    return true;
}

static bool add_id(struct zk_identity *identity, const char *scheme, struct slice id)
{
    const char *setting = zk_thread.port->options.superuser;
    struct slice superuser = slice_text(setting ? setting : "");
    if (!store_id(identity, scheme, id)) return false;
    if (!slice_is(slice_take_until(&superuser, ':'), scheme) || !slice_equal(superuser, id)) return true;
    identity->verified = true;
    return store_id(identity, "super", SLICE(""));
}

void zk_identity_open(struct zk_client *client)
{
    struct arena arena = {0};
    struct buffer text = {0};
    struct slice address = connection_address(&client->connection.client, &arena);
    const X509_NAME *subject = connection_subject(&client->connection);
    add_id(&client->identity, "ip", slice_take_until(&address, '%'));
    if (subject) zk_subject_text(subject, &text);
    if (text.size) add_id(&client->identity, "x509", buffer_slice(&text));
    client->identity.verified = subject != NULL;
    buffer_free(&text);
    arena_free(&arena);
}

void zk_identity_free(struct zk_identity *identity)
{
    struct list list = zk_identity_ids(identity);
    const struct znode_id *ids = list.items;
    for (size_t i = 0; i < list.count; i++) free((void *)ids[i].id.data);
    buffer_free(&identity->ids);
    buffer_free(&identity->authorization);
    buffer_free(&identity->rules);
    zk_sasl_free(identity->sasl);
}

static void fail(struct zk_client *client, struct slice why)
{
    zk_client_report(client, why);
    zk_run_answer(client, ZK_AUTH_FAILED);
}

/* --- digests, whose password may be an access token --- */

static struct slice password_of(const struct zk_client *client)
{
    struct slice credential = client->order.run.requests[0].credential;
    slice_take_until(&credential, ':');
    return credential;
}

static struct slice authorization_of(struct zk_client *client)
{
    struct slice password = password_of(client);
    return arena_printf(&client->order.run.arena, "Bearer %.*s", SLICE_ARGS(password));
}

/* An ordinary password must not appear in the audit log as a wrong token. */
static bool has_token(struct zk_client *client)
{
    struct dispatcher *dispatcher = &zk_thread.loop->dispatcher;
    struct slice password = password_of(client);
    if (password.size > TOKEN_BYTES_MAX) return false;
    const struct caller *caller =
        caller_of(authorization_of(client), (struct slice){0}, dispatcher->shared->admin,
                  &dispatcher->digests, &client->order.run.arena);
    return caller->kind == CALLER_ADMIN || slice_starts_with(password, SLICE("coordd_")) ||
           (caller->jwt.size && slice_starts_with(password, SLICE("ey")));
}

static void token_accepted(struct exchange *exchange, struct call *call)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, work);
    const struct auth_me *me = call->response.result;
    if (!zk_call_succeeded(exchange, call)) return;
    client->identity.authorization.size = 0;
    buffer_add_slice(&client->identity.authorization, authorization_of(client));
    client->identity.verified |= me->access_control;
    zk_run_answer(client, ZK_OK);
    zk_rights_forget(client);
}

/* A client that reconnects repeats all of its credentials, including those that it has since replaced. An invalid
 * token is therefore only ignored. */
static void token_failed(struct exchange *exchange, const struct problem *problem)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, work);
    exchange_close(exchange);
    if (problem->outcome == OUTCOME_UNAUTHENTICATED) {
        zk_client_report(client, SLICE("the access token in a digest password is not valid"));
        zk_run_answer(client, ZK_OK);
    } else if (zk_call_may_repeat(client, false, problem)) {
        zk_call_postpone(client);
        zk_order_finish(&client->order);
    }
}

static void check_token(struct zk_client *client)
{
    static const struct protocol protocol = {
        .encode_response = zk_call_no_encoding, .send_response = token_accepted, .send_error = token_failed};
    struct request_info info = zk_call_info(client);
    info.authorization = authorization_of(client);
    zk_call_submit(&client->work, &client->connection.client, &protocol,
                   zk_call_new(operation_by_name(SLICE("auth.me")), NULL), &info);
}

static void authenticate_digest(struct zk_client *client, struct slice credential)
{
    uint8_t hash[SHA_DIGEST_LENGTH];
    struct buffer id = {0};
    SHA1(credential.data, credential.size, hash);
    buffer_add_slice(&id, slice_take_until(&credential, ':'));
    buffer_add_byte(&id, ':');
    base64_encode(slice_of(hash, sizeof hash), &id);
    bool added = add_id(&client->identity, "digest", buffer_slice(&id));
    buffer_free(&id);
    if (!added)
        fail(client,
             SLICE("the connection has too many identities, or the user name is too long or not UTF-8"));
    else if (has_token(client))
        check_token(client);
    else
        zk_run_answer(client, ZK_OK);
}

/* --- SASL --- */

/* The request returns to the queue until the worker has finished its step. */
static void authenticate_sasl(struct zk_client *client, struct slice token)
{
    struct zk_identity *identity = &client->identity;
    struct zk_sasl_step step = zk_sasl_step(&identity->sasl, token);
    if (step.status == ZK_SASL_PENDING) {
        zk_call_stall(client);
        client->retry_ms = zk_now_ms() + 1 + lesser((zk_now_ms() - client->stalled_ms) / 4, ZK_RETRY_MS);
        zk_order_finish(&client->order);
        return;
    }
    /* Java's client takes an empty token for a further challenge. */
    if (step.token.size)
        jute_write_bytes(&client->order.run.bodies, step.token);
    else
        jute_write_null(&client->order.run.bodies);
    if (step.status == ZK_SASL_FAILED) {
        fail(client, step.text);
    } else if (step.status == ZK_SASL_CONTINUES) {
        zk_run_answer(client, ZK_OK);
    } else if (add_id(identity, "sasl", step.text)) {
        identity->verified = true;
        zk_sasl_free(identity->sasl);
        identity->sasl = NULL;
        zk_run_answer(client, ZK_OK);
        zk_rights_forget(client);
    } else {
        fail(client,
             SLICE("the connection has too many identities, or the SASL name is too long or not UTF-8"));
    }
}

/* --- requests --- */

/* Every attempt counts as a wrong credential before it is checked. A wrong admin token looks like an ordinary digest
 * password, and a client could avoid a delay after a failure by reattaching. */
static bool attempts_too_often(struct zk_client *client, const struct zk_request *request)
{
    bool counts = request->opcode == ZK_SASL ? !client->identity.sasl : zk_port_is_secured();
    return counts && zk_call_exceeds_attempts(client);
}

static void postpone_attempt(struct zk_client *client)
{
    if (!client->stalled_ms)
        zk_client_report(client, SLICE("this address authenticates too often, so its attempts are delayed"));
    zk_call_postpone(client);
    zk_order_finish(&client->order);
}

void zk_identity_authenticate(struct zk_client *client)
{
    const struct zk_request *request = &client->order.run.requests[0];
    if (request->rejection)
        zk_run_answer(client, request->rejection);
    else if (attempts_too_often(client, request))
        postpone_attempt(client);
    else if (request->opcode == ZK_SASL)
        authenticate_sasl(client, request->credential);
    else if (slice_is(request->scheme, "digest"))
        authenticate_digest(client, request->credential);
    else if (slice_is(request->scheme, "ip") ||
             (slice_is(request->scheme, "x509") && connection_subject(&client->connection)))
        zk_run_answer(client, ZK_OK);
    else
        fail(client,
             SLICE("the scheme of an auth request must be digest, ip or, with a client certificate, x509"));
}
