#include "coordd/client/client.h"

#include "base/memory.h"
#include "coord/outcome.h"
#include "coordd/client/credentials.h"
#include "coordd/client/curl.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <sys/random.h>
#include <time.h>

enum { ENDPOINTS_MAX = 32, CONNECT_MS = 5000, TRY_MS = 5000, PAUSE_MS = 100, PAUSE_MAX_MS = 1000, FDS = 2 };

static const struct curl *curl;

struct client {
    char *list; /* of endpoints, cut into pieces */
    const char *nodes[ENDPOINTS_MAX];
    size_t node_count, at; /* who is asked next */
    struct cluster *cluster;
    CURL *easy;
    CURLM *multi;
    const int *fds;
    int (*attend)(void *context);
    void *context;
    bool given_up;
    const struct request *request; /* under way */
    struct answer *answer;
    bool began; /* request->take has got some of it */
    char error[CURL_ERROR_SIZE];
    uint64_t credentials_version; /* that libcurl has for this request */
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
    char *rest = client->list, *node;
    while ((node = strsep(&rest, ", ")) && client->node_count < ENDPOINTS_MAX) {
        for (size_t size = strlen(node); size && node[size - 1] == '/'; size--) node[size - 1] = 0;
        if (*node) client->nodes[client->node_count++] = node;
    }
}

/* Of the file, else of the environment. Where there is no good one, what was read before stays. */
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
    if (client->node_count) client->at = cluster->at % client->node_count;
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

size_t client_nodes(const struct client *client)
{
    return client->node_count;
}

const char *client_node(const struct client *client)
{
    return client->nodes[client->at];
}

/* --- waiting --- */

void client_attend(struct client *client, const int fds[2], int (*attend)(void *context), void *context)
{
    client->given_up = false;
    client->fds = fds;
    client->attend = attend;
    client->context = context;
}

/* At most so long. False: given up. */
static bool rest(struct client *client, uint64_t ms)
{
    int next = client->attend ? client->attend(client->context) : 1000;
    client->given_up = next < 0;
    if (client->given_up) return false;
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
    for (uint64_t now = boot_ms(); now < until_ms && rest(client, until_ms - now); now = boot_ms()) continue;
}

/* --- one request to one node --- */

static long status_of(const struct client *client)
{
    long status = 0;
    curl->getinfo(client->easy, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

static size_t on_body(char *data, size_t one, size_t size, void *context)
{
    struct client *client = context;
    (void)one;
    if (client->request->take && status_of(client) == 200) {
        client->began = true;
        return client->request->take(client->request->context, slice_of(data, size)) ? size : 0;
    }
    buffer_add(&client->answer->body, data, size);
    return size;
}

/* `value` has no line breaks. */
static struct curl_slist *add_header(struct curl_slist *list, const char *name, const char *value)
{
    struct buffer line = {0};
    if (!value) return list;
    buffer_printf(&line, "%s: %s", name, value);
    list = curl->slist_append(list, target_text(&line));
    buffer_free(&line);
    return list;
}

/* Whatever every request says of itself stands here. */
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
    list = curl->slist_append(list, "Content-Type:"); /* none: a value has no type */
    return curl->slist_append(list, "Expect:");       /* nobody waits for 100 Continue */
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
    long limit_ms = (long)(request->try_ms ? request->try_ms : TRY_MS);
    curl->reset(easy);
    curl->setopt(easy, CURLOPT_URL, url);
    curl->setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl->setopt(easy, CURLOPT_PATH_AS_IS, 1L); /* a key may be called .. */
    curl->setopt(easy, CURLOPT_NOPROXY, "*");   /* http_proxy is for the world outside */
    curl->setopt(easy, CURLOPT_USERAGENT, "coordd/" COORDD_VERSION);
    curl->setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl->setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl->setopt(easy, CURLOPT_TCP_KEEPIDLE, 5L);
    curl->setopt(easy, CURLOPT_TCP_KEEPINTVL, 2L);
    curl->setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, limit_ms < CONNECT_MS ? limit_ms : (long)CONNECT_MS);
    use_credentials(client);
    curl->setopt(easy, CURLOPT_ERRORBUFFER, client->error);
    if (!request->take)
        curl->setopt(easy, CURLOPT_TIMEOUT_MS, limit_ms + (long)request->wait_ms);
    else if (request->try_ms) { /* of a stream: the longest silence */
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
    while (running && rest(client, 1000));
    CURLMsg *message = curl->multi_info_read(client->multi, &left);
    if (!running && message) code = message->data.result;
    curl->multi_remove_handle(client->multi, client->easy);
    return code;
}

static bool in_number(uint8_t byte)
{
    return (byte >= '0' && byte <= '9') || (byte && strchr("+-.eE", byte));
}

/* What users put into a task or a lock may hold numbers that the library does not take: then those are texts.
 */
json_t *client_json(struct slice text)
{
    enum { HELD = 18 /* digits */ };
    json_t *json = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
    if (json) return json;
    struct buffer all = {0};
    for (size_t i = 0, size; i < text.size; i += size) {
        bool string = text.data[i] == '"';
        bool number = text.data[i] == '-' || (text.data[i] >= '0' && text.data[i] <= '9');
        for (size = 1; i + size < text.size &&
                       (string ? text.data[i + size] != '"' : number && in_number(text.data[i + size]));)
            size += text.data[i + size] == '\\' && i + size + 1 < text.size ? 2 : 1;
        if (string && i + size < text.size) size++;
        bool quoted =
            number && (size > HELD || memchr(text.data + i, 'e', size) || memchr(text.data + i, 'E', size));
        if (quoted) buffer_add_byte(&all, '"');
        buffer_add(&all, text.data + i, size);
        if (quoted) buffer_add_byte(&all, '"');
    }
    json = json_loadb((const char *)all.data, all.size, JSON_ALLOW_NUL, NULL);
    buffer_free(&all);
    return json;
}

static void read_answer(const struct client *client, CURLcode code)
{
    struct answer *answer = client->answer;
    const char *node = client_node(client);
    buffer_add_byte(&answer->body, 0);
    answer->body.size--;
    if (answer->body.size && strchr("{[", *answer->body.data))
        answer->json = client_json(buffer_slice(&answer->body));
    const char *detail = answer_text(answer, "detail");
    if (code != CURLE_OK)
        snprintf(answer->why, sizeof answer->why, "%s: %s", node,
                 *client->error ? client->error : curl->strerror(code));
    else if (answer->status == 304)
        snprintf(answer->why, sizeof answer->why, "nothing has changed");
    else if (*detail && (answer->status < 500 || answer_refuses(answer)))
        snprintf(answer->why, sizeof answer->why, "%s", detail);
    else
        snprintf(answer->why, sizeof answer->why, "%s answers %ld%s%s", node, answer->status,
                 *detail ? ": " : "", detail);
}

static CURLcode ask_node(struct client *client, const char *key)
{
    struct answer *answer = client->answer;
    const char *node = client->nodes[client->at];
    bool file = strncmp(node, "unix:", 5) == 0;
    read_token(client->cluster, (char[256]){0}, 256); /* there may be a new one */
    struct buffer url = {0};
    buffer_printf(&url, "%s%s", file ? "http://localhost" : node, client->request->target);
    prepare(client, client->request, target_text(&url));
    if (file) curl->setopt(client->easy, CURLOPT_UNIX_SOCKET_PATH, node + 5);
    struct curl_slist *headers = headers_of(client, key);
    curl->setopt(client->easy, CURLOPT_HTTPHEADER, headers);
    answer_free(answer);
    answer->sent_ms = boot_ms();
    *client->error = 0;
    CURLcode code = perform(client);
    answer->whole = code == CURLE_OK;
    answer->status = answer->whole || client->began ? status_of(client) : 0;
    read_answer(client, code);
    curl->slist_free_all(headers);
    buffer_free(&url);
    return code;
}

/* --- all nodes --- */

bool answer_refuses(const struct answer *answer)
{
    const struct outcome_facts *facts = outcome_called(answer_text(answer, "code"));
    return facts && facts->outcome < OUTCOME_BAD_REQUEST && facts->outcome != OUTCOME_SESSION_OVER &&
           facts->outcome != OUTCOME_RETRY_IN_FLIGHT && facts->outcome != OUTCOME_RETRY_FULL;
}

static bool same_again(const struct answer *answer)
{
    json_t *retryable = json_object_get(answer->json, "retryable");
    return answer->status == 0 || answer->status == 429 || (answer->status >= 502 && answer->status <= 504) ||
           (answer->status == 409 && json_is_true(retryable));
}

/* Returns true if the node has rejected this client's certificate. */
static bool explain_tls_failure(struct client *client, CURLcode code)
{
    struct answer *answer = client->answer;
    const char *node = client_node(client), *ca = client->cluster->ca;
    bool rejected = code != CURLE_OK && credentials_rejected(client->cluster, node, client->error,
                                                             answer->why, sizeof answer->why);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        snprintf(answer->why, sizeof answer->why, "cannot verify the certificate of %s with %s%s: %s", node,
                 ca ? "--ca " : "the system's CAs (see --ca)", ca ? ca : "", client->error);
    answer->tls_failed = rejected || code == CURLE_PEER_FAILED_VERIFICATION;
    /* The node closes the connection after its alert, and sometimes libcurl notices only that. */
    bool closed = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR;
    if (rejected && !client->rejected_ms) client->rejected_ms = boot_ms();
    if (!rejected && (!closed || client->began)) client->rejected_ms = 0;
    answer->locked_out = rejected && boot_ms() - client->rejected_ms >= CLIENT_PATIENCE_MS;
    return rejected;
}

const char *answer_hint(const struct answer *answer)
{
    return answer->status || answer->tls_failed ? "" : "; is the node running there? (--endpoints)";
}

static void new_key(char key[33])
{
    uint64_t random[2];
    if (getrandom(random, sizeof random, 0) != sizeof random) abort();
    snprintf(key, 33, "%016llx%016llx", (unsigned long long)random[0], (unsigned long long)random[1]);
}

/* Nobody listens at any endpoint: more likely a mistake in their names than an election. */
static bool is_nobody(CURLcode code)
{
    return code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST ||
           code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL ||
           code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
           code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CONNECT_ERROR;
}

bool client_ask(struct client *client, const struct request *request, struct answer *answer)
{
    char key[33], tls_failure[sizeof answer->why] = "";
    bool keyed = request->method && !request->repeatable;
    uint64_t until_ms = request->until_ms ? request->until_ms : boot_ms() + CLIENT_PATIENCE_MS;
    uint64_t pause_ms = PAUSE_MS, pause_max_ms = PAUSE_MAX_MS;
    size_t nobody = 0;
    if (request->try_ms && request->try_ms < pause_max_ms) pause_max_ms = request->try_ms;
    if (keyed) new_key(key);
    client->request = request;
    client->answer = answer;
    client->began = client->given_up = false;
    for (size_t tries = 1;; tries++) {
        CURLcode code = ask_node(client, keyed ? key : NULL);
        if (!answer->status && !client->given_up && has_old_credentials(client))
            code = ask_node(client, keyed ? key : NULL);
        bool rejected = explain_tls_failure(client, code);
        if (answer->tls_failed) memcpy(tls_failure, answer->why, sizeof tls_failure);
        if (client->given_up || client->began || !same_again(answer) ||
            (request->final && answer_refuses(answer)))
            break;
        nobody = rejected || is_nobody(code) ? nobody + 1 : 0;
        client->at = (client->at + 1) % client->node_count;
        if ((nobody == client->node_count && !request->until_ms) || boot_ms() >= until_ms) break;
        if (tries % client->node_count) continue;
        client_pause(client, boot_ms() + pause_ms);
        if (client->given_up) break;
        pause_ms = pause_ms * 2 < pause_max_ms ? pause_ms * 2 : pause_max_ms;
    }
    if (nobody && !answer->status && *tls_failure) { /* says more than that another node is down */
        memcpy(answer->why, tls_failure, sizeof answer->why);
        answer->tls_failed = true;
    }
    if (client->given_up || (client->began && !answer->whole))
        client->at = (client->at + 1) % client->node_count;
    client->cluster->at = client->at;
    return answer->status >= 200 && answer->status < 300;
}

void answer_free(struct answer *answer)
{
    buffer_free(&answer->body);
    json_decref(answer->json);
    *answer = (struct answer){0};
}

const char *answer_text(const struct answer *answer, const char *name)
{
    const char *text = json_string_value(json_object_get(answer->json, name));
    return text ? text : "";
}

uint64_t answer_number(const struct answer *answer, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(answer->json, name));
}

/* --- targets --- */

void target_add(struct buffer *target, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    for (const char *at = format; *at; at++) {
        if (at[0] != '%' || at[1] != 's') {
            buffer_add_byte(target, (uint8_t)*at);
            continue;
        }
        char *text = curl->escape(NULL, va_arg(arguments, const char *), 0);
        buffer_add_text(target, text);
        curl->free(text);
        at++;
    }
    va_end(arguments);
}

void target_parameter(struct buffer *target, const char *name)
{
    buffer_printf(target, "%c%s=", memchr(target->data, '?', target->size) ? '&' : '?', name);
}

const char *target_text(struct buffer *target)
{
    buffer_add_byte(target, 0);
    target->size--;
    return (const char *)target->data;
}
