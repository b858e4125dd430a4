#include "coordd/cli/http/curl.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LIBRARY "libcurl.so.4"

static struct curl curl;

static const struct {
    const char *name;
    void *slot; /* address of the function pointer to fill in */
} functions[] = {{"curl_easy_init", &curl.init},
                 {"curl_easy_reset", &curl.reset},
                 {"curl_easy_setopt", &curl.setopt},
                 {"curl_easy_perform", &curl.perform},
                 {"curl_easy_getinfo", &curl.getinfo},
                 {"curl_easy_strerror", &curl.strerror},
                 {"curl_easy_cleanup", &curl.cleanup},
                 {"curl_slist_append", &curl.slist_append},
                 {"curl_slist_free_all", &curl.slist_free_all},
                 {"curl_url", &curl.url},
                 {"curl_url_set", &curl.url_set},
                 {"curl_url_get", &curl.url_get},
                 {"curl_url_cleanup", &curl.url_cleanup},
                 {"curl_free", &curl.free},
                 {"curl_multi_init", &curl.multi_init},
                 {"curl_multi_add_handle", &curl.multi_add_handle},
                 {"curl_multi_remove_handle", &curl.multi_remove_handle},
                 {"curl_multi_perform", &curl.multi_perform},
                 {"curl_multi_poll", &curl.multi_poll},
                 {"curl_multi_info_read", &curl.multi_info_read},
                 {"curl_multi_cleanup", &curl.multi_cleanup}};

const struct curl *curl_load(char *error, size_t error_size)
{
    void *library = dlopen(LIBRARY, RTLD_NOW);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        void *function = library ? dlsym(library, functions[i].name) : NULL;
        if (!function) {
            snprintf(error, error_size, "%s; install " LIBRARY " (Debian: libcurl4)", dlerror());
            return NULL;
        }
        memcpy(functions[i].slot, &function, sizeof function);
    }
    return &curl;
}

void curl_use_system_cas(CURL *easy)
{
    const char *file = getenv("SSL_CERT_FILE"), *directory = getenv("SSL_CERT_DIR");
    if (file && *file) curl.setopt(easy, CURLOPT_CAINFO, file);
    if (directory && *directory) curl.setopt(easy, CURLOPT_CAPATH, directory);
}
