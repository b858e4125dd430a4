#include "coordd/client/http/client.h"

#include "base/failure.h"
#include "base/memory.h"
#include "coord/codec/time_text.h"
#include "coordd/client/http/credentials.h"
#include "coordd/client/http/curl.h"
#include "coordd/client/http/endpoints.h"
#include "coordd/client/wording.h"

#include <jansson.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>
#include <sys/random.h>
#include <time.h>

enum { CONNECT_MS = 5000, ATTEMPT_MS = 5000, PAUSE_MS = 100, PAUSE_MAX_MS = 1000, FDS = 2 };

static const struct curl *curl;

enum failure {
    FAILURE_TRANSIENT,
    FAILURE_UNREACHABLE,  /* no connection could be established */
    FAILURE_MISCONFIGURED /* response.tls_failed or response.misdirected */
};

/* The state of one endpoint during one client_send. */
struct retry {
    enum failure failure; /* of the last attempt */
    uint64_t pause_ms, due_ms;
};

struct client {
    struct endpoints endpoints;
    struct retry *retries; /* indexed like endpoints.items */
    size_t node_index;     /* the node that gets the next attempt */
    struct cluster *cluster;
    CURL *easy;
    CURLM *multi;
    const int *fds;
    int (*poll_hook)(void *context);
    void *context;
    bool cancelled;
    const struct request *request; /* the request in flight */
    struct response *response;
    bool streaming; /* request->on_data has received part of the body */
    char error[CURL_ERROR_SIZE];
    uint64_t credentials_version; /* the version that libcurl was given for this request */
    bool from_node;               /* the response has a Coord-Node header */
    uint64_t retry_after_ms;
    uint64_t next_stream_ms; /* no stream is opened before this time */
    char address[64];        /* the IP address to which this attempt last tried to connect, or "" */
    bool avoided;            /* this attempt has skipped an address that failed earlier */
    bool resolving;          /* a name lookup has started, and has not produced an address */
    bool signals_blocked;    /* on_lookup has replaced `signal_mask` */
    sigset_t signal_mask;
};

uint64_t boot_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* --- opening --- */

static bool open_credentials(const struct client *client, char *error, size_t error_size)
{
    struct cluster *cluster = client->cluster;
    const struct endpoint *unencrypted = endpoints_find_unencrypted(&client->endpoints);
    if (!credentials_read_token(cluster, error, error_size)) return false;
    if (unencrypted && cluster->token.size && (cluster->ca || cluster->cert))
        return FAILURE(
            error, error_size,
            "%s is set, but the access token would be sent to %s without TLS; use https://, or remove %s",
            cluster->ca ? "--ca" : "--cert", unencrypted->name,
            cluster->ca ? "--ca and COORDD_CA" : "--cert and COORDD_CERT");
    return !client->endpoints.any_tls || credentials_open(cluster, error, error_size);
}

struct client *client_open(struct cluster *cluster, char *error, size_t error_size)
{
    curl = curl_load(error, error_size);
    if (!curl) return NULL;
    struct client *client = memory_new(sizeof *client);
    client->cluster = cluster;
    if (!endpoints_parse(&client->endpoints, cluster, error, error_size) ||
        !open_credentials(client, error, error_size)) {
        client_close(client);
        return NULL;
    }
    client->retries = memory_new(client->endpoints.count * sizeof *client->retries);
    client->node_index = cluster->preferred_node % client->endpoints.count;
    client->easy = curl->init();
    client->multi = curl->multi_init();
    if (client->easy && client->multi) return client;
    snprintf(error, error_size, "cannot initialize libcurl");
    client_close(client);
    return NULL;
}

void client_close(struct client *client)
{
    if (!client) return;
    if (client->easy) curl->cleanup(client->easy);
    if (client->multi) curl->multi_cleanup(client->multi);
    endpoints_free(&client->endpoints);
    free(client->retries);
    free(client);
}

size_t client_node_count(const struct client *client)
{
    return client->endpoints.count;
}

static const struct endpoint *endpoint_of(const struct client *client)
{
    return &client->endpoints.items[client->node_index];
}

const char *client_node(const struct client *client)
{
    return endpoint_of(client)->name;
}

const char *client_node_url(const struct client *client)
{
    return endpoint_of(client)->text;
}

/* --- waiting --- */

void client_set_poll_hook(struct client *client, const int fds[2], int (*poll_hook)(void *context),
                          void *context)
{
    client->cancelled = false;
    client->fds = fds;
    client->poll_hook = poll_hook;
    client->context = context;
}

/* Runs the poll hook, then waits at most `ms` for activity. Returns false if the hook cancels the wait. */
static bool poll_once(struct client *client, uint64_t ms)
{
    int next = client->poll_hook ? client->poll_hook(client->context) : 1000;
    client->cancelled = next < 0;
    if (client->cancelled) return false;
    struct curl_waitfd fds[FDS];
    unsigned count = 0;
    for (size_t i = 0; client->fds && i < FDS; i++)
        if (client->fds[i] >= 0)
            fds[count++] = (struct curl_waitfd){.fd = client->fds[i], .events = CURL_WAIT_POLLIN};
    curl->multi_poll(client->multi, fds, count, ms < (uint64_t)next ? (int)ms : next, NULL);
    return true;
}

void client_pause(struct client *client, uint64_t until_ms)
{
    for (uint64_t now = boot_ms(); now < until_ms && poll_once(client, until_ms - now); now = boot_ms())
        continue;
}

/* --- one request to one node --- */

static long status_of(const struct client *client)
{
    long status = 0;
    curl->getinfo(client->easy, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

static bool node_is_unavailable(const struct client *client)
{
    return status_of(client) == 503 || status_of(client) == 504;
}

/* Returns true if `line` is the named header, and then skips the name. */
static bool take_header(struct slice *line, const char *name)
{
    size_t size = strlen(name);
    if (line->size < size || strncasecmp((const char *)line->data, name, size) != 0) return false;
    *line = text_trim(slice_skip(*line, size));
    return true;
}

static void remember_cluster(struct cluster *cluster, struct slice id)
{
    if (!*cluster->id && !cluster->accepts_any && id.size < sizeof cluster->id)
        snprintf(cluster->id, sizeof cluster->id, "%.*s", SLICE_ARGS(id));
}

static size_t on_header(char *data, size_t item_size, size_t size, void *context)
{
    struct client *client = context;
    struct slice line = slice_of(data, size);
    (void)item_size;
    if (node_is_unavailable(client) && endpoint_has_name(endpoint_of(client)))
        curl->setopt(client->easy, CURLOPT_FORBID_REUSE, 1L); /* the retry must reach another address */
    if (take_header(&line, "Coord-Node:"))
        client->from_node = true;
    else if (status_of(client) < 400 && take_header(&line, "Coord-Cluster:"))
        remember_cluster(client->cluster, line);
    else if (take_header(&line, "Coord-Sandbox:"))
        client->response->from_sandbox = true;
    else if (take_header(&line, "Coord-Warning:"))
        snprintf(client->response->warning, sizeof client->response->warning, "%.*s", SLICE_ARGS(line));
    return size;
}

static size_t on_body(char *data, size_t item_size, size_t size, void *context)
{
    struct client *client = context;
    (void)item_size;
    if (!client->from_node) return 0;
    if (client->request->on_data && status_of(client) == 200) {
        client->streaming = true;
        return client->request->on_data(client->request->context, slice_of(data, size)) ? size : 0;
    }
    buffer_add(&client->response->body, data, size);
    return size;
}

/* Does nothing if `value` is NULL. The value must not contain line breaks. */
static struct curl_slist *add_header(struct curl_slist *list, const char *name, const char *value)
{
    struct buffer line = {0};
    if (!value) return list;
    buffer_printf(&line, "%s: %s", name, value);
    list = curl->slist_append(list, target_text(&line));
    buffer_free(&line);
    return list;
}

/* Builds the request headers. `key` is the idempotency key, or NULL. */
static struct curl_slist *headers_of(const struct client *client, const char *key)
{
    const struct request *request = client->request;
    const struct secret *token = &client->cluster->token;
    char bearer[BEARER_TOKEN_MAX + 8];
    snprintf(bearer, sizeof bearer, "Bearer %s", (const char *)token->bytes);
    struct curl_slist *list =
        add_header(NULL, "Accept", request->accept ? request->accept : "application/json");
    list = add_header(list, "Authorization", token->size ? bearer : NULL);
    list = add_header(list, "Idempotency-Key", key);
    list = add_header(list, "Coord-Cluster", *client->cluster->id ? client->cluster->id : NULL);
    list = add_header(list, "Coord-Fence", request->fence);
    list = curl->slist_append(list, "Content-Type:"); /* omit the header, because values are untyped */
    return curl->slist_append(list, "Expect:");       /* do not wait for 100 Continue */
}

static bool has_old_credentials(const struct client *client)
{
    return client->credentials_version != credentials_current().version;
}

/* libcurl is about to start a thread for a name lookup. That thread can outlive the request, so it must
 * inherit a mask that blocks all signals. Otherwise it would receive those that the caller blocks later. */
static int on_lookup(void *resolver, void *reserved, void *context)
{
    struct client *client = context;
    sigset_t all;
    (void)resolver, (void)reserved;
    sigfillset(&all);
    if (!client->signals_blocked) pthread_sigmask(SIG_BLOCK, &all, &client->signal_mask);
    client->resolving = client->signals_blocked = true;
    return 0;
}

static void restore_signals(struct client *client)
{
    if (client->signals_blocked) pthread_sigmask(SIG_SETMASK, &client->signal_mask, NULL);
    client->signals_blocked = false;
}

/* libcurl does not reuse a connection after its credentials have changed. The files are therefore reloaded
 * only when a new connection is needed, so that a bad rotation does not end a connection that works. */
static int on_new_socket(void *context, curl_socket_t socket, curlsocktype purpose)
{
    struct client *client = context;
    (void)socket, (void)purpose;
    client->resolving = false;
    restore_signals(client);
    credentials_reload(client->cluster);
    return has_old_credentials(client) ? CURL_SOCKOPT_ERROR : CURL_SOCKOPT_OK;
}

/* If this fails, libcurl continues with the name's next address. */
static curl_socket_t open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct client *client = context;
    char address[sizeof client->address] = "";
    (void)purpose;
    getnameinfo(&to->addr, to->addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST);
    if (endpoint_avoids_address(endpoint_of(client), address)) {
        client->avoided = true;
        return CURL_SOCKET_BAD;
    }
    memcpy(client->address, address, sizeof address);
    return socket(to->family, to->socktype, to->protocol);
}

static void set_blob(CURL *easy, CURLoption option, struct slice pem)
{
    struct curl_blob blob = {.data = (void *)pem.data, .len = pem.size, .flags = CURL_BLOB_COPY};
    curl->setopt(easy, option, &blob);
}

static void use_credentials(struct client *client)
{
    CURL *easy = client->easy;
    struct credentials credentials = credentials_current();
    client->credentials_version = credentials.version;
    curl->setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_new_socket);
    curl->setopt(easy, CURLOPT_SOCKOPTDATA, client);
    if (credentials.ca.size) {
        set_blob(easy, CURLOPT_CAINFO_BLOB, credentials.ca);
        curl->setopt(easy, CURLOPT_CAINFO, NULL); /* libcurl would also trust the system's CAs */
        curl->setopt(easy, CURLOPT_CAPATH, NULL);
    } else {
        curl_use_system_cas(easy);
    }
    if (credentials.identity.size) {
        set_blob(easy, CURLOPT_SSLCERT_BLOB, credentials.identity);
        set_blob(easy, CURLOPT_SSLKEY_BLOB, credentials.identity);
    }
}

static void prepare(struct client *client, const struct request *request, const char *url)
{
    CURL *easy = client->easy;
    long limit_ms = (long)(request->attempt_ms ? request->attempt_ms : ATTEMPT_MS);
    curl->reset(easy);
    curl->setopt(easy, CURLOPT_URL, url);
    curl->setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl->setopt(easy, CURLOPT_PATH_AS_IS, 1L); /* a KV key may be named ".." */
    curl->setopt(easy, CURLOPT_NOPROXY, "*");   /* http_proxy is meant for external hosts */
    curl->setopt(easy, CURLOPT_USERAGENT, "coordd/" COORDD_VERSION);
    curl->setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl->setopt(easy, CURLOPT_QUICK_EXIT, 1L); /* after a timeout, do not wait for the lookup to end */
    curl->setopt(easy, CURLOPT_RESOLVER_START_FUNCTION, on_lookup);
    curl->setopt(easy, CURLOPT_RESOLVER_START_DATA, client);
    curl->setopt(easy, CURLOPT_DNS_SHUFFLE_ADDRESSES, (long)client->endpoints.spread);
    curl->setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl->setopt(easy, CURLOPT_TCP_KEEPIDLE, 5L);
    curl->setopt(easy, CURLOPT_TCP_KEEPINTVL, 2L);
    curl->setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, limit_ms < CONNECT_MS ? limit_ms : (long)CONNECT_MS);
    if (endpoint_has_name(endpoint_of(client))) {
        curl->setopt(easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
        curl->setopt(easy, CURLOPT_OPENSOCKETDATA, client);
    }
    use_credentials(client);
    curl->setopt(easy, CURLOPT_ERRORBUFFER, client->error);
    if (!request->on_data)
        curl->setopt(easy, CURLOPT_TIMEOUT_MS, limit_ms + (long)request->wait_ms);
    else if (request->attempt_ms) { /* a stream has only an idle timeout */
        curl->setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
        curl->setopt(easy, CURLOPT_LOW_SPEED_TIME, limit_ms / 1000);
    }
    curl->setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl->setopt(easy, CURLOPT_HEADERDATA, client);
    curl->setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl->setopt(easy, CURLOPT_WRITEDATA, client);
    if (!request->method) return;
    curl->setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.size);
    curl->setopt(easy, CURLOPT_POSTFIELDS, request->body.size ? (const char *)request->body.data : "");
    curl->setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
}

static CURLcode perform(struct client *client)
{
    int running = 1, left = 0;
    CURLcode code = CURLE_ABORTED_BY_CALLBACK;
    curl->multi_add_handle(client->multi, client->easy);
    do {
        curl->multi_perform(client->multi, &running);
        restore_signals(client);
    } while (running && poll_once(client, 1000));
    CURLMsg *message = curl->multi_info_read(client->multi, &left);
    if (!running && message) code = message->data.result;
    curl->multi_remove_handle(client->multi, client->easy);
    return code;
}

static void parse_response(const struct client *client, CURLcode code)
{
    enum { DETAIL_SIZE = 900 }; /* leaves space for the endpoint in `reason` */
    struct response *response = client->response;
    const char *node = client_node(client);
    buffer_add_byte(&response->body, 0);
    response->body.size--;
    if (response->body.size && strchr("{[", *response->body.data))
        response->json = client_json(buffer_slice(&response->body));
    char detail[DETAIL_SIZE];
    wording_detail(response, detail, sizeof detail);
    if (code != CURLE_OK)
        snprintf(response->reason, sizeof response->reason, "%s: %s", node,
                 *client->error ? client->error : curl->strerror(code));
    else if (response->status == 304)
        snprintf(response->reason, sizeof response->reason, "not modified: the object has not changed");
    else if (*detail && (response->status < 500 || response_is_rejection(response)))
        snprintf(response->reason, sizeof response->reason, "%s", detail);
    else
        snprintf(response->reason, sizeof response->reason, "%s responded with status %ld%s%s", node,
                 response->status, *detail ? ": " : "", detail);
}

/* Explains a response that has no Coord-Node header. Some statuses are how a proxy reports an outage. */
static void explain_foreign_response(const struct client *client, long status)
{
    struct response *response = client->response;
    response->misdirected = status < 500 && status != 408 && status != 429;
    snprintf(response->reason, sizeof response->reason,
             response->misdirected ? "%s is not a coordd node: its response (status %ld) has no Coord-Node "
                                     "header; check the endpoint and any proxy in front of it"
                                   : "a proxy or other server at %s responded with status %ld",
             client_node(client), status);
}

static void note_node_response(struct client *client)
{
    char *address = NULL;
    long port = 0;
    client->cluster->reached = true;
    curl->getinfo(client->easy, CURLINFO_PRIMARY_IP, &address);
    curl->getinfo(client->easy, CURLINFO_PRIMARY_PORT, &port);
    if (!endpoint_of(client)->socket && address && *address && port > 0)
        endpoint_remember_address(endpoint_of(client), address, port);
}

/* A node sends "Retry-After: 1" with every 503 whose duration it does not know. A leader election is usually
 * much shorter, so the normal backoff applies then. */
static uint64_t retry_after_ms(const struct client *client, long status)
{
    curl_off_t seconds = 0;
    curl->getinfo(client->easy, CURLINFO_RETRY_AFTER, &seconds);
    if (seconds <= 0 || (seconds == 1 && status == 503 && client->from_node)) return 0;
    return lesser((uint64_t)seconds, UINT32_MAX) * 1000;
}

/* `address` is an entry of CURLOPT_RESOLVE that replaces the name lookup, or NULL. */
static CURLcode send_once(struct client *client, const char *key, const char *address)
{
    struct response *response = client->response;
    const struct endpoint *endpoint = endpoint_of(client);
    credentials_read_token(client->cluster, (char[256]){0}, 256); /* the token may have been rotated */
    struct buffer url = {0};
    buffer_printf(&url, "%s%s", endpoint->socket ? "http://localhost" : endpoint->text,
                  client->request->target);
    prepare(client, client->request, target_text(&url));
    struct curl_slist *headers = headers_of(client, key),
                      *addresses = address ? curl->slist_append(NULL, address) : NULL;
    curl->setopt(client->easy, CURLOPT_UNIX_SOCKET_PATH, endpoint->socket);
    curl->setopt(client->easy, CURLOPT_HTTPHEADER, headers);
    curl->setopt(client->easy, CURLOPT_RESOLVE, addresses);
    response_free(response);
    response->sent_ms = boot_ms();
    *client->error = *client->address = 0;
    client->from_node = client->avoided = client->resolving = false;
    CURLcode code = perform(client);
    /* on_body ends a foreign response with a write error. */
    bool foreign = !client->from_node && (code == CURLE_OK || code == CURLE_WRITE_ERROR);
    response->complete = code == CURLE_OK && client->from_node;
    response->status = response->complete || client->streaming ? status_of(client) : 0;
    client->retry_after_ms = foreign || response->status ? retry_after_ms(client, status_of(client)) : 0;
    parse_response(client, code);
    if (foreign) explain_foreign_response(client, status_of(client));
    if (response->status) note_node_response(client);
    curl->slist_free_all(headers);
    curl->slist_free_all(addresses);
    buffer_free(&url);
    return code;
}

/* Avoids the addresses of a name that have failed, until no other address accepts a connection. */
static CURLcode send_to_node(struct client *client, const char *key, const char *address)
{
    const struct endpoint *endpoint = endpoint_of(client);
    CURLcode code = send_once(client, key, address);
    /* After one connection has timed out, libcurl 7.88 reports every later failure to connect as a timeout. */
    bool avoided_all = client->avoided && !*client->address;
    if ((code == CURLE_COULDNT_CONNECT || avoided_all) && endpoint_forget_failures(endpoint))
        code = send_once(client, key, address);
    bool failed =
        node_is_unavailable(client) || (!client->response->complete && code != CURLE_COULDNT_CONNECT);
    if (!failed || client->cancelled || !endpoint_has_name(endpoint)) return code;
    char *connected = NULL;
    curl->getinfo(client->easy, CURLINFO_PRIMARY_IP, &connected);
    endpoint_avoid_address(endpoint, connected && *connected ? connected : client->address);
    return code;
}

/* Repeats the request immediately if the credentials have changed, or if the name lookup hung and the node's
 * last address is known. A name that no longer exists gets no such fallback, because its address may belong to
 * another cluster by now. */
static CURLcode attempt(struct client *client, const char *key)
{
    CURLcode code = send_to_node(client, key, NULL);
    const char *address = endpoint_last_address(endpoint_of(client));
    if (code == CURLE_OPERATION_TIMEDOUT && client->resolving && address)
        code = send_to_node(client, key, address);
    if (!client->response->status && !client->cancelled && has_old_credentials(client))
        code = send_to_node(client, key, NULL);
    return code;
}

/* --- retries across nodes --- */

static bool is_retryable(const struct response *response)
{
    json_t *retryable = json_object_get(response->json, "retryable");
    return response->status == 0 || response->status == 429 ||
           (response->status >= 502 && response->status <= 504) ||
           (response->status == 409 && json_is_true(retryable));
}

/* Returns true if all nodes have rejected this client's certificate for CLIENT_RETRY_MS. */
static bool is_locked_out(const struct client *client, CURLcode code, bool rejected)
{
    struct cluster *cluster = client->cluster;
    /* The node closes the connection after its alert, and sometimes libcurl notices only that. */
    bool closed = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR;
    if (rejected && !cluster->rejected_ms) cluster->rejected_ms = boot_ms();
    if (!rejected && !client->cancelled && (!closed || client->streaming)) cluster->rejected_ms = 0;
    return rejected && boot_ms() - cluster->rejected_ms >= CLIENT_RETRY_MS;
}

static enum failure explain_failure(struct client *client, CURLcode code)
{
    struct response *response = client->response;
    const char *node = client_node(client), *ca = client->cluster->ca;
    bool rejected = code != CURLE_OK && credentials_rejected(client->cluster, node, client->error,
                                                             response->reason, sizeof response->reason);
    bool unverified = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    bool plain = code == CURLE_SSL_CONNECT_ERROR && (strstr(client->error, "wrong version number") ||
                                                     strstr(client->error, "packet length too long"));
    if (unverified)
        snprintf(response->reason, sizeof response->reason,
                 "cannot verify the certificate of %s with %s%s: %s", node,
                 ca ? "--ca " : "the system's CAs (see --ca)", ca ? ca : "", client->error);
    if (plain)
        snprintf(response->reason, sizeof response->reason,
                 "%s does not use TLS; check the port, or write the endpoint with http://", node);
    if (code == CURLE_UNSUPPORTED_PROTOCOL)
        snprintf(response->reason, sizeof response->reason,
                 "%s does not respond with HTTP; use the port of --listen, not the peer port", node);
    if (code == CURLE_COULDNT_CONNECT &&
        endpoint_of(client)->socket) /* libcurl would name localhost port 80 */
        snprintf(response->reason, sizeof response->reason,
                 "%s: cannot connect to the socket; check its path and permissions", node);
    response->tls_failed = rejected || unverified || code == CURLE_SSL_CERTPROBLEM;
    response->misdirected |= plain || code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL;
    response->permanent = is_locked_out(client, code, rejected);
    if (response->tls_failed || response->misdirected) return FAILURE_MISCONFIGURED;
    return code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST ||
                   code == CURLE_SSL_CONNECT_ERROR
               ? FAILURE_UNREACHABLE
               : FAILURE_TRANSIENT;
}

/* A single node may have been started without its data while the others continue. Its rejection therefore counts as no
 * response until all endpoints have been tried. */
static void check_cluster(struct client *client)
{
    struct response *response = client->response;
    struct endpoint *items = client->endpoints.items;
    struct slice code = slice_text(response_string(response, "code"));
    bool other = slice_is(code, "other_cluster"), all_missed = true;
    bool expected = response->status && !other && !slice_is(code, "starting");
    items[client->node_index].missed |= !client->cancelled;
    for (size_t i = 0; i < client->endpoints.count; i++) {
        items[i].missed &= !expected;
        all_missed &= items[i].missed;
    }
    if (!other) return;
    snprintf(response->reason, sizeof response->reason, "%s now belongs to a different cluster",
             client_node(client));
    response->other_cluster = all_missed;
    if (!all_missed) response->status = 0;
}

static void new_idempotency_key(char key[33])
{
    uint64_t random[2];
    if (getrandom(random, sizeof random, 0) != sizeof random) abort();
    snprintf(key, 33, "%016llx%016llx", (unsigned long long)random[0], (unsigned long long)random[1]);
}

/* Sets when the current endpoint may be tried again. */
static void back_off(struct client *client, enum failure failure)
{
    const struct request *request = client->request;
    struct retry *retry = &client->retries[client->node_index];
    retry->failure = failure;
    retry->pause_ms = retry->pause_ms ? lesser(retry->pause_ms * 2, PAUSE_MAX_MS) : PAUSE_MS;
    uint64_t pause_ms = client->retry_after_ms > retry->pause_ms ? client->retry_after_ms : retry->pause_ms;
    if (request->attempt_ms && !request->on_data) pause_ms = lesser(pause_ms, request->attempt_ms);
    retry->due_ms = boot_ms() + pause_ms;
}

/* Returns the endpoint that is due first. Among those that are due already, it is the next one in the list. */
static size_t next_endpoint(const struct client *client)
{
    size_t count = client->endpoints.count, best = (client->node_index + 1) % count;
    uint64_t now = boot_ms();
    for (size_t i = 2; i <= count && client->retries[best].due_ms > now; i++) {
        size_t at = (client->node_index + i) % count;
        if (client->retries[at].due_ms < client->retries[best].due_ms) best = at;
    }
    return best;
}

static bool all_failed_with(const struct client *client, enum failure at_least)
{
    for (size_t i = 0; i < client->endpoints.count; i++)
        if (client->retries[i].failure < at_least) return false;
    return true;
}

/* Returns an additional pause for a wait or stream that was established when it failed. All clients of a node
 * lose theirs together, and the pause lets their renewals reach the next node first. */
static uint64_t stagger_ms(const struct response *response)
{
    enum { ESTABLISHED_MS = 1000, LEAST_MS = 100, RANGE_MS = 400 };
    uint32_t random;
    if (boot_ms() < response->sent_ms + ESTABLISHED_MS) return 0;
    if (getrandom(&random, sizeof random, 0) != sizeof random) abort();
    return LEAST_MS + random % RANGE_MS;
}

/* Moves to the next endpoint and waits until it is due. Returns false if the request should fail instead. */
static bool prepare_retry(struct client *client, uint64_t until_ms)
{
    struct response *response = client->response;
    client->node_index = next_endpoint(client);
    uint64_t due_ms = client->retries[client->node_index].due_ms;
    response->permanent |= !client->cluster->reached && all_failed_with(client, FAILURE_MISCONFIGURED);
    /* After `until_ms`, the caller itself repeats a long wait. */
    uint64_t now = boot_ms(), end_ms = response->sent_ms + client->request->wait_ms;
    if (now < until_ms) end_ms = lesser(end_ms, until_ms);
    if (now < end_ms) client_pause(client, now + lesser(stagger_ms(response), (end_ms - now) / 4));
    if (response->permanent || client->cancelled || now >= until_ms) return false;
    /* If no endpoint can be reached, a configuration mistake is more likely than a leader election. */
    if (!client->request->until_ms && all_failed_with(client, FAILURE_UNREACHABLE)) return false;
    client_pause(client, lesser(due_ms, until_ms));
    return !client->cancelled && due_ms <= until_ms;
}

bool client_send(struct client *client, const struct request *request, struct response *response)
{
    char key[33];
    bool keyed = request->method && !request->idempotent;
    uint64_t until_ms = request->until_ms ? request->until_ms : boot_ms() + CLIENT_RETRY_MS;
    struct response misconfigured = {0};
    enum failure failure;
    if (keyed) new_idempotency_key(key);
    if (request->on_data && boot_ms() < client->next_stream_ms) client_pause(client, client->next_stream_ms);
    client->request = request;
    client->response = response;
    client->streaming = client->cancelled = false;
    memset(client->retries, 0, client->endpoints.count * sizeof *client->retries);
    do {
        failure = explain_failure(client, attempt(client, keyed ? key : NULL));
        check_cluster(client);
        if (failure == FAILURE_MISCONFIGURED) misconfigured = *response;
        if (client->cancelled || client->streaming || !is_retryable(response) ||
            (request->no_retry_on_rejection && response_is_rejection(response)))
            break;
        back_off(client, failure);
    } while (prepare_retry(client, until_ms));
    /* A configuration mistake tells the user more than the fact that some other node is down. */
    if (failure == FAILURE_UNREACHABLE && *misconfigured.reason) {
        memcpy(response->reason, misconfigured.reason, sizeof response->reason);
        response->tls_failed = misconfigured.tls_failed;
        response->misdirected = misconfigured.misdirected;
    }
    if (client->cancelled || (client->streaming && !response->complete))
        client->node_index = (client->node_index + 1) % client->endpoints.count;
    if (client->streaming) client->next_stream_ms = boot_ms() + stagger_ms(response);
    client->cluster->preferred_node = client->node_index;
    return response->status >= 200 && response->status < 300;
}
