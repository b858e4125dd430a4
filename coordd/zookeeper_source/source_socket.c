#include "coordd/zookeeper_source/source_socket.h"

#include "base/check.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/buffer.h>
#include <openssl/err.h>
#include <unistd.h>

enum { CONNECT_TIMEOUT_S = 5, DEFAULT_PORT = 2181, BUFFER_SIZE = 65536 };

static SSL_CTX *new_context(struct certificate_files files, char *error, size_t error_size)
{
    if (!files.cert.path) {
        SSL_CTX *anonymous = SSL_CTX_new(TLS_client_method());
        CHECK(anonymous);
        return anonymous;
    }
    if (!files.key.path) files.key = files.cert;
    BUF_MEM *cert = certificate_file_load(files.cert, error, error_size);
    BUF_MEM *key = cert ? certificate_file_load(files.key, error, error_size) : NULL;
    SSL_CTX *context = key ? certificates_parse_own(&files, cert, key, error, error_size) : NULL;
    BUF_MEM_free(cert);
    BUF_MEM_free(key);
    return context;
}

static bool trust(SSL_CTX *context, struct certificate_file file, char *error, size_t error_size)
{
    if (!file.path) {
        SSL_CTX_set_default_verify_paths(context);
        return true;
    }
    BUF_MEM *content = certificate_file_load(file, error, error_size);
    STACK_OF(X509) *cas = content ? certificate_file_parse(file, content, error, error_size) : NULL;
    BUF_MEM_free(content);
    if (!cas) return false;
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    for (int i = 0; i < sk_X509_num(cas); i++) X509_STORE_add_cert(store, sk_X509_value(cas, i));
    sk_X509_pop_free(cas, X509_free);
    return true;
}

SSL_CTX *source_tls(const struct certificate_files *files, char *error, size_t error_size)
{
    SSL_CTX *context = new_context(*files, error, error_size);
    if (!context || !trust(context, files->ca, error, error_size)) {
        SSL_CTX_free(context);
        return NULL;
    }
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    return context;
}

static void set_timeout(int fd, int seconds)
{
    struct timeval timeout = {.tv_sec = seconds};
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
}

static int connect_to(const struct addrinfo *peer, char *error, size_t error_size)
{
    int fd = socket(peer->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) set_timeout(fd, CONNECT_TIMEOUT_S);
    if (fd < 0 || connect(fd, peer->ai_addr, peer->ai_addrlen) != 0) {
        snprintf(error, error_size, "%s", strerror(errno == EINPROGRESS ? ETIMEDOUT : errno));
        if (fd >= 0) close(fd);
        return -1;
    }
    set_timeout(fd, SOURCE_TIMEOUT_S);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fd;
}

static int open_socket(const struct address *address, char *error, size_t error_size)
{
    char port[8];
    snprintf(port, sizeof port, "%d", address->port ? address->port : DEFAULT_PORT);
    struct addrinfo *peers;
    int status = getaddrinfo(address->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &peers);
    if (status) {
        snprintf(error, error_size, "%s", gai_strerror(status));
        return -1;
    }
    int fd = -1;
    for (const struct addrinfo *peer = peers; peer && fd < 0; peer = peer->ai_next)
        fd = connect_to(peer, error, error_size);
    freeaddrinfo(peers);
    return fd;
}

static BIO *start_tls(BIO *plain, SSL_CTX *tls, const struct address *address, char *error, size_t error_size)
{
    BIO *secured = BIO_new_ssl(tls, 1);
    SSL *ssl = NULL;
    CHECK(secured && BIO_get_ssl(secured, &ssl));
    X509_VERIFY_PARAM *expected = SSL_get0_param(ssl);
    CHECK(address->ip_size ? X509_VERIFY_PARAM_set1_ip(expected, address->ip, address->ip_size)
                           : X509_VERIFY_PARAM_set1_host(expected, address->host, 0));
    if (!address->ip_size) SSL_set_tlsext_host_name(ssl, address->host);
    if (BIO_do_handshake(BIO_push(secured, plain)) == 1) return secured;
    long verdict = SSL_get_verify_result(ssl);
    snprintf(error, error_size, "the TLS handshake failed: %s",
             verdict == X509_V_OK ? source_socket_failure(secured) : X509_verify_cert_error_string(verdict));
    BIO_free_all(secured);
    return NULL;
}

BIO *source_dial(const struct address *address, SSL_CTX *tls, char *error, size_t error_size)
{
    ERR_clear_error();
    int fd = open_socket(address, error, error_size);
    if (fd < 0) return NULL;
    BIO *connection = BIO_new_socket(fd, BIO_CLOSE);
    CHECK(connection);
    if (tls && !(connection = start_tls(connection, tls, address, error, error_size))) return NULL;
    BIO *buffered = BIO_new(BIO_f_buffer());
    CHECK(buffered && BIO_set_buffer_size(buffered, BUFFER_SIZE));
    return BIO_push(buffered, connection);
}

const char *source_socket_failure(BIO *connection)
{
    unsigned long code = ERR_get_error();
    const char *reason = code ? ERR_reason_error_string(code) : NULL;
    if (reason) return reason;
    return BIO_should_retry(connection) ? "the server does not respond" : "the server closed the connection";
}
