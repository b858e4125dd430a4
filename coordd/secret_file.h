/* Secrets in files, as people, editors and Windows save them: a byte-order mark, and blanks, newlines and
 * zeros around the text do not count; UTF-16 is read as what it says. */
#ifndef COORDD_SECRET_FILE_H
#define COORDD_SECRET_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SECRET_MIN = 16, SECRET_MAX = 4096 };
/* A bearer token can be a JWT that fills nearly all of the headers that a node accepts. */
enum { BEARER_TOKEN_MAX = 16 * 1024 };

struct secret {
    size_t size; /* 0: none */
    uint8_t bytes[BEARER_TOKEN_MAX + 1];
};

/* All of these: false with one line in error, which names the option that gave the path. */

/* Any bytes that are enough to be a secret. `former`: as released versions read that file, so that old and
 * new nodes know each other; its size is 0 where that is the same. */
bool secret_file_read(const char *option, const char *path, struct secret *secret, struct secret *former,
                      char *error, size_t error_size);

/* A token as the header Authorization carries it (RFC 6750), of up to BEARER_TOKEN_MAX bytes, with a 0 behind
 * it. */
bool secret_file_read_token(const char *option, const char *path, struct secret *token, char *error,
                            size_t error_size);

/* Whether an optional file is missing or holds only white space. Any other problem is reported when the file
 * is read. */
bool secret_file_is_absent(const char *path);

/* A file that others may read is worth a line in the log of a server, no more: that is how containers are
 * given theirs. */
void secret_file_warn(const char *path);

#endif
