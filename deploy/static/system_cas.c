/* Finds the system's CA certificates, which each distribution keeps in a different place. */
#include "coordd/cli/http/curl.h"

#include <openssl/x509.h>
#include <stdlib.h>
#include <unistd.h>

#define DIRECTORY "/etc/ssl/certs"

static const char *const bundles[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch and distroless */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* RHEL and Amazon Linux */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",                                 /* OpenSSL's own layout */
};

/* Returns NULL if the system has no bundle. */
static const char *find_bundle(void)
{
    for (size_t i = 0; i < sizeof bundles / sizeof *bundles; i++)
        if (access(bundles[i], R_OK) == 0) return bundles[i];
    return NULL;
}

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

__typeof__(X509_get_default_cert_file) __wrap_X509_get_default_cert_file;
const char *__wrap_X509_get_default_cert_file(void)
{
    const char *bundle = find_bundle();
    return bundle ? bundle : bundles[0];
}

__typeof__(X509_get_default_cert_dir) __wrap_X509_get_default_cert_dir;
const char *__wrap_X509_get_default_cert_dir(void)
{
    return DIRECTORY;
}

__typeof__(curl_use_system_cas) __wrap_curl_use_system_cas;
void __wrap_curl_use_system_cas(CURL *easy)
{
    const char *file = variable("SSL_CERT_FILE"), *directory = variable("SSL_CERT_DIR");
    if (!file) file = find_bundle();
    if (!file && !directory) file = bundles[0]; /* libcurl's error then names the missing file. */
    curl_easy_setopt(easy, CURLOPT_CAINFO, file);
    curl_easy_setopt(easy, CURLOPT_CAPATH, directory ? directory : DIRECTORY);
}
