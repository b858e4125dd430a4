/* Provides the libcurl that is linked into the static program. See coordd/cli/http/curl.h. */
#include "coordd/cli/http/curl.h"

/* The initializer has no field names, so that the compiler reports a function that is missing here. */
static const struct curl linked = {
    curl_easy_init,           curl_easy_reset,    curl_easy_setopt,  curl_easy_perform,
    curl_easy_getinfo,        curl_easy_strerror, curl_easy_cleanup, curl_slist_append,
    curl_slist_free_all,      curl_url,           curl_url_set,      curl_url_get,
    curl_url_cleanup,         curl_free,          curl_multi_init,   curl_multi_add_handle,
    curl_multi_remove_handle, curl_multi_perform, curl_multi_poll,   curl_multi_info_read,
    curl_multi_cleanup};

__typeof__(curl_load) __wrap_curl_load;
// NOLINTNEXTLINE(readability-non-const-parameter): the signature is that of curl_load
const struct curl *__wrap_curl_load(char *error, size_t error_size)
{
    (void)error, (void)error_size;
    return &linked;
}
