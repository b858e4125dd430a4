/* See cyrus.h. */
#include "api/zookeeper/cyrus.h"

#include "api/zookeeper/users_file.h"

#include <dlfcn.h>
#include <errno.h>
#include <sasl/sasl.h>
#include <sasl/saslplug.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FAIL(...) (snprintf(error, error_size, __VA_ARGS__), false)
#define CALLBACK(function) ((int (*)(void))(void (*)(void))(function))

static struct {
    __typeof__(sasl_server_init) *server_init;
    __typeof__(sasl_auxprop_add_plugin) *auxprop_add_plugin;
    __typeof__(sasl_global_listmech) *global_listmech;
    __typeof__(sasl_server_new) *server_new;
    __typeof__(sasl_server_start) *server_start;
    __typeof__(sasl_server_step) *server_step;
    __typeof__(sasl_getprop) *getprop;
    __typeof__(sasl_errdetail) *errdetail;
    __typeof__(sasl_dispose) *dispose;
} library;

static struct zk_sasl_settings settings;
static struct zk_users users;
static char service[256], host[256], default_realm[256];
static char cause[512]; /* of the current step's failure, or empty */
static char plugin_name[] = "coordd";

/* --- callbacks --- */

/* The file is read for each authentication, so a change needs no reload. Each fault is reported once. */
static void read_users_again(void)
{
    static char reported[512];
    char fault[sizeof reported] = "";
    if (!zk_users_read(&users, settings.users_file, fault, sizeof fault) && strcmp(fault, reported) != 0)
        settings.report_users_file(fault);
    memcpy(reported, fault, sizeof reported);
}

static int look_up_password(void *context, sasl_server_params_t *server, unsigned flags, const char *user,
                            unsigned size)
{
    (void)context;
    if (flags & SASL_AUXPROP_AUTHZID) return SASL_OK;
    if (settings.users_file) read_users_again();
    const char *password = zk_users_password(&users, slice_of(user, size));
    if (password)
        server->utils->prop_set(server->propctx, SASL_AUX_PASSWORD, password, (int)strlen(password));
    else
        snprintf(cause, sizeof cause, "the SASL user is not in --zookeeper-users-file");
    return password ? SASL_OK : SASL_NOUSER;
}

static int describe_plugin(const sasl_utils_t *utils, int max_version, int *version,
                           sasl_auxprop_plug_t **plugin, const char *name)
{
    static sasl_auxprop_plug_t passwords = {.auxprop_lookup = look_up_password, .name = plugin_name};
    (void)utils, (void)name;
    *version = SASL_AUXPROP_PLUG_VERSION;
    *plugin = &passwords;
    return max_version < SASL_AUXPROP_PLUG_VERSION ? SASL_BADVERS : SASL_OK;
}

/* The machine's own password databases must not admit anyone. */
static int get_option(void *context, const char *plugin, const char *name, const char **value, unsigned *size)
{
    (void)context, (void)plugin;
    if (strcmp(name, "auxprop_plugin") != 0) return SASL_FAIL;
    *value = plugin_name;
    if (size) *size = sizeof plugin_name - 1;
    return SASL_OK;
}

/* Only the library's log has the reason for which Kerberos rejects a ticket. */
static int keep_cause(void *context, int level, const char *message)
{
    (void)context;
    if (level <= SASL_LOG_FAIL && !*cause) snprintf(cause, sizeof cause, "%s", message);
    return SASL_OK;
}

/* Any ID will do, because only the authenticated name is used. */
static int accept_authorization_id(void)
{
    return SASL_OK;
}

/* --- loading --- */

static bool find(void *handle, const char *name, void *slot)
{
    void *function = handle ? dlsym(handle, name) : NULL;
    memcpy(slot, &function, sizeof function);
    return function != NULL;
}

static bool load_library(char *error, size_t error_size)
{
    static const sasl_callback_t callbacks[] = {{SASL_CB_GETOPT, CALLBACK(get_option), NULL},
                                                {SASL_CB_LOG, CALLBACK(keep_cause), NULL},
                                                {SASL_CB_PROXY_POLICY, accept_authorization_id, NULL},
                                                {SASL_CB_LIST_END, NULL, NULL}};
    void *handle = dlopen("libsasl2.so.3", RTLD_NOW); /* Distributions differ in this number. */
    if (!handle) handle = dlopen("libsasl2.so.2", RTLD_NOW);
#define FIND(name) find(handle, "sasl_" #name, &library.name)
    if (!(FIND(server_init) && FIND(auxprop_add_plugin) && FIND(global_listmech) && FIND(server_new) &&
          FIND(server_start) && FIND(server_step) && FIND(getprop) && FIND(errdetail) && FIND(dispose)))
        return FAIL("%s; install Cyrus SASL (Debian: libsasl2-2)", dlerror());
    int result = library.server_init(callbacks, "coordd");
    if (result == SASL_OK) result = library.auxprop_add_plugin(plugin_name, describe_plugin);
    return result == SASL_OK || FAIL("Cyrus SASL failed to start, with the error %d", result);
}

static bool has_mechanism(const char *name, const char *package, char *error, size_t error_size)
{
    for (const char **each = library.global_listmech(); each && *each; each++)
        if (strcmp(*each, name) == 0) return true;
    return FAIL("Cyrus SASL lacks the mechanism %s; install its module (Debian: %s)", name, package);
}

/* Cyrus SASL removes the default realm from the names that it reports, and does not say what that is. */
static bool load_default_realm(char *error, size_t error_size)
{
    int32_t (*init_context)(void **), (*get_realm)(void *, char **);
    void (*free_realm)(void *, char *), (*free_context)(void *);
    void *handle = dlopen("libkrb5.so.3", RTLD_NOW), *context;
    char *realm;
    if (!(find(handle, "krb5_init_context", &init_context) &&
          find(handle, "krb5_get_default_realm", &get_realm) &&
          find(handle, "krb5_free_default_realm", &free_realm) &&
          find(handle, "krb5_free_context", &free_context)))
        return FAIL("%s; install MIT Kerberos (Debian: libkrb5-3)", dlerror());
    if (init_context(&context) != 0) return FAIL("--zookeeper-keytab needs a valid krb5.conf");
    if (get_realm(context, &realm) == 0) {
        snprintf(default_realm, sizeof default_realm, "%s", realm);
        free_realm(context, realm);
    }
    free_context(context);
    return *default_realm || FAIL("--zookeeper-keytab needs a default_realm in krb5.conf");
}

static bool prepare_kerberos(char *error, size_t error_size)
{
    struct slice rest = slice_text(settings.principal), first = slice_take_until(&rest, '/'),
                 second = slice_take_until(&rest, '@');
    snprintf(service, sizeof service, "%.*s", SLICE_ARGS(first));
    snprintf(host, sizeof host, "%.*s", SLICE_ARGS(second));
    if (access(settings.keytab, R_OK) != 0 || setenv("KRB5_KTNAME", settings.keytab, 1) != 0)
        return FAIL("cannot read --zookeeper-keytab %s: %s", settings.keytab, strerror(errno));
    return has_mechanism("GSSAPI", "libsasl2-modules-gssapi-mit", error, error_size) &&
           load_default_realm(error, error_size);
}

static bool prepare_passwords(char *error, size_t error_size)
{
    return zk_users_read(&users, settings.users_file, error, error_size) &&
           has_mechanism("DIGEST-MD5", "libsasl2-modules", error, error_size);
}

bool zk_cyrus_load(const struct zk_sasl_settings *wanted, char *error, size_t error_size)
{
    settings = *wanted;
    return load_library(error, error_size) &&
           (!settings.users_file || prepare_passwords(error, error_size)) &&
           (!settings.keytab || prepare_kerberos(error, error_size));
}

/* --- authenticating --- */

/* A principal of another realm keeps its whole name, so that it cannot pass for a local one. */
static struct zk_sasl_step identify(struct zk_cyrus *cyrus, struct slice token)
{
    const void *user = NULL;
    if (library.getprop(cyrus->connection, SASL_AUTHUSER, &user) != SASL_OK || !user)
        return zk_sasl_failure("SASL has not reported the client's name");
    struct slice name = slice_text(user);
    bool local = cyrus->kerberos && !strchr(user, '@');
    buffer_add_slice(&cyrus->text, local && settings.strips_host ? slice_take_until(&name, '/') : name);
    if (local && !settings.strips_realm) buffer_printf(&cyrus->text, "@%s", default_realm);
    return (struct zk_sasl_step){ZK_SASL_SUCCEEDED, token, buffer_slice(&cyrus->text)};
}

/* The protocol names no mechanism, but only GSSAPI begins with a token. The default security properties offer no
 * encryption, which the protocol could not carry. */
static const char *begin(struct zk_cyrus *cyrus, struct slice token)
{
    cyrus->kerberos = token.size > 0;
    if (cyrus->kerberos && !settings.keytab) return "the client uses Kerberos; set --zookeeper-keytab";
    if (!cyrus->kerberos && !settings.users_file)
        return "the client uses DIGEST-MD5; set --zookeeper-users-file";
    int result =
        library.server_new(cyrus->kerberos ? service : "zookeeper", cyrus->kerberos ? host : "zk-sasl-md5",
                           NULL, NULL, NULL, NULL, SASL_SUCCESS_DATA, &cyrus->connection);
    return result == SASL_OK ? NULL : "Cyrus SASL cannot begin an authentication";
}

struct zk_sasl_step zk_cyrus_step(struct zk_cyrus *cyrus, struct slice token)
{
    bool first = !cyrus->connection;
    const char *why = first ? begin(cyrus, token) : NULL, *input = (const char *)token.data, *output = NULL;
    unsigned size = 0;
    if (why) return zk_sasl_failure(why);
    *cause = 0;
    int result = first ? library.server_start(cyrus->connection, cyrus->kerberos ? "GSSAPI" : "DIGEST-MD5",
                                              input, (unsigned)token.size, &output, &size)
                       : library.server_step(cyrus->connection, input ? input : "", (unsigned)token.size,
                                             &output, &size);
    if (result == SASL_OK) return identify(cyrus, slice_of(output, size));
    if (result == SASL_CONTINUE)
        return (struct zk_sasl_step){.status = ZK_SASL_CONTINUES, .token = slice_of(output, size)};
    buffer_add_text(&cyrus->text, *cause ? cause : library.errdetail(cyrus->connection));
    return (struct zk_sasl_step){.status = ZK_SASL_FAILED, .text = buffer_slice(&cyrus->text)};
}

void zk_cyrus_free(struct zk_cyrus *cyrus)
{
    if (cyrus->connection) library.dispose(&cyrus->connection);
    buffer_free(&cyrus->text);
}
