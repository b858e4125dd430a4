/* Loads libcurl at run time, when a client command needs it. Linking it with its dependencies would nearly
 * double the memory use of a node. Only this folder calls it. */
#ifndef COORDD_CLI_CURL_H
#define COORDD_CLI_CURL_H

#include <curl/curl.h>
#include <stddef.h>

/* The functions have their libcurl names, without the prefix curl_ or curl_easy_. */
struct curl {
    CURL *(*init)(void);
    void (*reset)(CURL *curl);
    CURLcode (*setopt)(CURL *curl, CURLoption option, ...);
    CURLcode (*perform)(CURL *curl);
    CURLcode (*getinfo)(CURL *curl, CURLINFO info, ...);
    const char *(*strerror)(CURLcode code);
    void (*cleanup)(CURL *curl);
    struct curl_slist *(*slist_append)(struct curl_slist *list, const char *text);
    void (*slist_free_all)(struct curl_slist *list);
    CURLU *(*url)(void);
    CURLUcode (*url_set)(CURLU *url, CURLUPart part, const char *text, unsigned flags);
    CURLUcode (*url_get)(CURLU *url, CURLUPart part, char **text, unsigned flags);
    void (*url_cleanup)(CURLU *url);
    void (*free)(void *text);
    CURLM *(*multi_init)(void);
    CURLMcode (*multi_add_handle)(CURLM *multi, CURL *curl);
    CURLMcode (*multi_remove_handle)(CURLM *multi, CURL *curl);
    CURLMcode (*multi_perform)(CURLM *multi, int *running);
    CURLMcode (*multi_poll)(CURLM *multi, struct curl_waitfd *fds, unsigned count, int timeout_ms,
                            int *ready);
    CURLMsg *(*multi_info_read)(CURLM *multi, int *left);
    CURLMcode (*multi_cleanup)(CURLM *multi);
};

/* Returns NULL on failure, with the cause and an installation hint in `error`. */
const struct curl *curl_load(char *error, size_t error_size);
/* Applies OpenSSL's variables SSL_CERT_FILE and SSL_CERT_DIR, which libcurl does not read. */
void curl_use_system_cas(CURL *easy);

#endif
