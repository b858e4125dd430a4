/* The front end of the native API. It must be on, because other front ends use its HTTP/1.1. */
#ifndef COORDD_API_HTTP_HTTP_FRONT_END_H
#define COORDD_API_HTTP_HTTP_FRONT_END_H

struct buffer;
struct routes;

/* The options of its port. */
struct http_options {
    void (*write_openapi)(const struct routes *routes, struct buffer *out);
};

extern const struct front_end http_front_end;

#endif
