/* Keeps the static program from loading any module of the system on which it runs. Such a module was built for a
 * different C library or a different OpenSSL, and could crash the process. */
#include "api/zookeeper/cyrus.h"
#include "base/check.h"
#include "base/failure.h"

#include <nss.h>
#include <openssl/crypto.h>

__attribute__((constructor)) static void ignore_system_configuration(void)
{
    /* These two sources are built into glibc. nsswitch.conf may name others, or may lack them. */
    CHECK(__nss_configure_lookup("hosts", "files dns") == 0);
    /* openssl.cnf may demand providers or engines. */
    CHECK(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL));
}

void *__wrap_dlopen(const char *name, int flags);
void *__wrap_dlopen(const char *name, int flags)
{
    (void)name, (void)flags;
    return NULL;
}

/* glibc calls this for the modules of NSS and iconv, and for libidn2. */
void *__wrap___libc_dlopen_mode(const char *name, int flags);
void *__wrap___libc_dlopen_mode(const char *name, int flags)
{
    return __wrap_dlopen(name, flags);
}

__typeof__(zk_cyrus_load) __wrap_zk_cyrus_load;
bool __wrap_zk_cyrus_load(const struct zk_sasl_settings *settings, char *error, size_t error_size)
{
    return FAILURE(error, error_size,
                   "%s needs Cyrus SASL, which the static program cannot load; use the Debian package or the "
                   "container image",
                   settings->keytab ? "--zookeeper-keytab" : "--zookeeper-users-file");
}
