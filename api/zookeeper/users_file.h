/* The passwords for DIGEST-MD5. Each line is NAME:PASSWORD, a comment that begins with #, or empty. */
#ifndef COORDD_API_ZOOKEEPER_USERS_FILE_H
#define COORDD_API_ZOOKEEPER_USERS_FILE_H

#include "base/buffer.h"

/* Reads the whole file, and sets `password` if it has this user. Returns false, with one line in `error`, if the
 * file is unreadable or invalid. */
bool zk_users_file_find(const char *path, struct slice user, struct buffer *password, char *error,
                        size_t error_size);

#endif
