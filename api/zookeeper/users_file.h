/* The passwords for DIGEST-MD5. Each line is NAME:PASSWORD, a comment that begins with #, or blank. */
#ifndef COORDD_API_ZOOKEEPER_USERS_FILE_H
#define COORDD_API_ZOOKEEPER_USERS_FILE_H

#include "base/buffer.h"

/* It begins as a struct of zeroes. */
struct zk_users {
    struct json_t *passwords; /* by name, from the last file that was valid */
};

/* Replaces the users with those of the file. Returns false, with one line in `error`, if the file is unreadable or
 * invalid. The users are then unchanged. */
bool zk_users_read(struct zk_users *users, const char *path, char *error, size_t error_size);
/* Returns NULL for an unknown user. The password is valid until the next zk_users_read. */
const char *zk_users_password(const struct zk_users *users, struct slice name);

#endif
