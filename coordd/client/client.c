#include "coordd/client/client.h"

#include "base/memory.h"
#include "coordd/client/credentials.h"
#include "coordd/client/curl.h"

#include <jansson.h>
#include <stdio.h>
#include <strings.h>
#include <sys/random.h>
#include <time.h>

enum {
    ENDPOINTS_MAX = 32,
    CONNECT_MS = 5000,
    ATTEMPT_MS = 5000,
    PAUSE_MS = 100,
    PAUSE_MAX_MS = 1000,
    FDS = 2
};

static const struct curl *curl;

struct client {
    char *list; /* a copy of the endpoint list, into which `nodes` points */
    const char *nodes[ENDPOINTS_MAX];
    size_t node_count, node_index; /* node_index: the node that gets the next attempt */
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
    uint64_t rejected_ms;         /* since when all nodes have rejected the certificate; 0: they have not */
};

uint64_t boot_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* --- opening --- */

static void split_endpoints(struct client *client, const char *endpoints)
{
    client->list = strdup(endpoints && *endpoints ? endpoints : "http://127.0.0.1:7400");
    char *remaining = client->list, *node;
    while ((node = strsep(&remaining, ", ")) && client->node_count < ENDPOINTS_MAX) {
        for (size_t size = strlen(node); size && node[size - 1] == '/'; size--) node[size - 1] = 0;
        if (*node) client->nodes[client->node_count++] = node;
    }
}

/* Reads the access token from the token file or, if there is none, from the environment. If the file holds
 * no valid token, the previous token stays in use. */
static bool read_token(struct cluster *cluster, char *error, size_t error_size)
{
    static const char variable[] = "COORDD_TOKEN";
    const char *text = getenv(variable);
    struct secret token = {0};
    if (cluster->token_file) {
        if (!secret_file_read_token("--token-file", cluster->token_file, &token, error, error_size))
            return cluster->token.size > 0;
    } else if (text && *text) {
        token.size = strcspn(text, " \t\r\n");
        if (!token.size || token.size > BEARER_TOKEN_MAX ||
            text[token.size + strspn(text + token.size, " \t\r\n")]) {
            snprintf(error, error_size, "%s must hold a token and nothing else", variable);
            return false;
        }
        memcpy(token.bytes, text, token.size);
    }
    cluster->token = token;
    return true;
}

static bool uses_tls(const struct client *client)
{
    for (size_t i = 0; i < client->node_count; i++)
        if (strncasecmp(client->nodes[i], "https://", 8) == 0) return true;
    return false;
}

struct client *client_open(struct cluster *cluster, char *error, size_t error_size)
{
    curl = curl_load(error, error_size);
    if (!curl) return NULL;
    struct client *client = memory_new(sizeof *client);
    client->cluster = cluster;
    split_endpoints(client, cluster->endpoints);
    client->easy = curl->init();
    client->multi = curl->multi_init();
    if (client->node_count) client->node_index = cluster->preferred_node % client->node_count;
    if (!read_token(cluster, error, error_size) ||
        (uses_tls(client) && !credentials_open(cluster, error, error_size))) {
        client_close(client);
        return NULL;
    }
    if (client->easy && client->multi && client->node_count) return client;
    snprintf(error, error_size, "%s", client->node_count ? "libcurl does not start" : "no endpoint is named");
    client_close(client);
    return NULL;
}

void client_close(struct client *client)
{
    if (!client) return;
    if (client->easy) curl->cleanup(client->easy);
    if (client->multi) curl->multi_cleanup(client->multi);
    free(client->list);
    free(client);
}

size_t client_node_count(const struct client *client)
{
    return client->node_count;
}

const char *client_node(const struct client *client)
{
    return client->nodes[client->node_index];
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

static size_t on_body(char *data, size_t item_size, size_t size, void *context)
{
    struct client *client = context;
    (void)item_size;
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
    list = add_header(list, "Coord-Fence", request->fence);
    list = curl->slist_append(list, "Content-Type:"); /* omit the header, because values are untyped */
    return curl->slist_append(list, "Expect:");       /* do not wait for 100 Continue */
}

static bool has_old_credentials(const struct client *client)
{
    return client->credentials_version != credentials_current().version;
}

/* libcurl does not reuse a connection after its credentials have changed. The files are therefore reloaded
 * only when a new connection is needed, so that a bad rotation does not end a connection that works. */
static int on_new_socket(void *context, curl_socket_t socket, curlsocktype purpose)
{
    struct client *client = context;
    (void)socket, (void)purpose;
    credentials_reload(client->cluster);
    return has_old_credentials(client) ? CURL_SOCKOPT_ERROR : CURL_SOCKOPT_OK;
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
    curl->setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl->setopt(easy, CURLOPT_TCP_KEEPIDLE, 5L);
    curl->setopt(easy, CURLOPT_TCP_KEEPINTVL, 2L);
    curl->setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, limit_ms < CONNECT_MS ? limit_ms : (long)CONNECT_MS);
    use_credentials(client);
    curl->setopt(easy, CURLOPT_ERRORBUFFER, client->error);
    if (!request->on_data)
        curl->setopt(easy, CURLOPT_TIMEOUT_MS, limit_ms + (long)request->wait_ms);
    else if (request->attempt_ms) { /* a stream has only an idle timeout */
        curl->setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
        curl->setopt(easy, CURLOPT_LOW_SPEED_TIME, limit_ms / 1000);
    }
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
    do curl->multi_perform(client->multi, &running);
    while (running && poll_once(client, 1000));
    CURLMsg *message = curl->multi_info_read(client->multi, &left);
    if (!running && message) code = message->data.result;
    curl->multi_remove_handle(client->multi, client->easy);
    return code;
}

static void parse_response(const struct client *client, CURLcode code)
{
    struct response *response = client->response;
    const char *node = client_node(client);
    buffer_add_byte(&response->body, 0);
    response->body.size--;
    if (response->body.size && strchr("{[", *response->body.data))
        response->json = client_json(buffer_slice(&response->body));
    const char *detail = response_string(response, "detail");
    if (code != CURLE_OK)
        snprintf(response->reason, sizeof response->reason, "%s: %s", node,
                 *client->error ? client->error : curl->strerror(code));
    else if (response->status == 304)
        snprintf(response->reason, sizeof response->reason, "nothing has changed");
    else if (*detail && (response->status < 500 || response_is_rejection(response)))
        snprintf(response->reason, sizeof response->reason, "%s", detail);
    else
        snprintf(response->reason, sizeof response->reason, "%s answers %ld%s%s", node, response->status,
                 *detail ? ": " : "", detail);
}

static CURLcode send_to_node(struct client *client, const char *key)
{
    struct response *response = client->response;
    const char *node = client->nodes[client->node_index];
    bool file = strncmp(node, "unix:", 5) == 0;
    read_token(client->cluster, (char[256]){0}, 256); /* the token may have been rotated */
    struct buffer url = {0};
    buffer_printf(&url, "%s%s", file ? "http://localhost" : node, client->request->target);
    prepare(client, client->request, target_text(&url));
    if (file) curl->setopt(client->easy, CURLOPT_UNIX_SOCKET_PATH, node + 5);
    struct curl_slist *headers = headers_of(client, key);
    curl->setopt(client->easy, CURLOPT_HTTPHEADER, headers);
    response_free(response);
    response->sent_ms = boot_ms();
    *client->error = 0;
    CURLcode code = perform(client);
    response->complete = code == CURLE_OK;
    response->status = response->complete || client->streaming ? status_of(client) : 0;
    parse_response(client, code);
    curl->slist_free_all(headers);
    buffer_free(&url);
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

/* Returns true if the node has rejected this client's certificate. */
static bool explain_tls_failure(struct client *client, CURLcode code)
{
    struct response *response = client->response;
    const char *node = client_node(client), *ca = client->cluster->ca;
    bool rejected = code != CURLE_OK && credentials_rejected(client->cluster, node, client->error,
                                                             response->reason, sizeof response->reason);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        snprintf(response->reason, sizeof response->reason,
                 "cannot verify the certificate of %s with %s%s: %s", node,
                 ca ? "--ca " : "the system's CAs (see --ca)", ca ? ca : "", client->error);
    response->tls_failed = rejected || code == CURLE_PEER_FAILED_VERIFICATION;
    /* The node closes the connection after its alert, and sometimes libcurl notices only that. */
    bool closed = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR;
    if (rejected && !client->rejected_ms) client->rejected_ms = boot_ms();
    if (!rejected && (!closed || client->streaming)) client->rejected_ms = 0;
    response->locked_out = rejected && boot_ms() - client->rejected_ms >= CLIENT_RETRY_MS;
    return rejected;
}

static void new_idempotency_key(char key[33])
{
    uint64_t random[2];
    if (getrandom(random, sizeof random, 0) != sizeof random) abort();
    snprintf(key, 33, "%016llx%016llx", (unsigned long long)random[0], (unsigned long long)random[1]);
}

/* Returns true if no connection to the endpoint could be established. If that holds for every endpoint, a
 * configuration mistake is more likely than a leader election, so client_send fails early by default. */
static bool is_unreachable(CURLcode code)
{
    return code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST ||
           code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL ||
           code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
           code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CONNECT_ERROR;
}

bool client_send(struct client *client, const struct request *request, struct response *response)
{
    char key[33], tls_failure[sizeof response->reason] = "";
    bool keyed = request->method && !request->idempotent;
    uint64_t until_ms = request->until_ms ? request->until_ms : boot_ms() + CLIENT_RETRY_MS;
    uint64_t pause_ms = PAUSE_MS, pause_max_ms = PAUSE_MAX_MS;
    size_t unreachable = 0;
    if (request->attempt_ms && request->attempt_ms < pause_max_ms) pause_max_ms = request->attempt_ms;
    if (keyed) new_idempotency_key(key);
    client->request = request;
    client->response = response;
    client->streaming = client->cancelled = false;
    for (size_t attempts = 1;; attempts++) {
        CURLcode code = send_to_node(client, keyed ? key : NULL);
        if (!response->status && !client->cancelled && has_old_credentials(client))
            code = send_to_node(client, keyed ? key : NULL);
        bool rejected = explain_tls_failure(client, code);
        if (response->tls_failed) memcpy(tls_failure, response->reason, sizeof tls_failure);
        if (client->cancelled || client->streaming || !is_retryable(response) ||
            (request->no_retry_on_rejection && response_is_rejection(response)))
            break;
        unreachable = rejected || is_unreachable(code) ? unreachable + 1 : 0;
        client->node_index = (client->node_index + 1) % client->node_count;
        if ((unreachable == client->node_count && !request->until_ms) || boot_ms() >= until_ms) break;
        if (attempts % client->node_count) continue;
        client_pause(client, boot_ms() + pause_ms);
        if (client->cancelled) break;
        pause_ms = pause_ms * 2 < pause_max_ms ? pause_ms * 2 : pause_max_ms;
    }
    /* A TLS failure tells the user more than the fact that some other node is down. */
    if (unreachable && !response->status && *tls_failure) {
        memcpy(response->reason, tls_failure, sizeof response->reason);
        response->tls_failed = true;
    }
    if (client->cancelled || (client->streaming && !response->complete))
        client->node_index = (client->node_index + 1) % client->node_count;
    client->cluster->preferred_node = client->node_index;
    return response->status >= 200 && response->status < 300;
}
