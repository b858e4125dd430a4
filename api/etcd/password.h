/* Hashes and checks the passwords of etcd users with bcrypt.
 *
 * One background thread does that for the whole process, and uses at most half of a core. Client addresses take
 * turns, so one that guesses passwords delays each login from elsewhere by only one check.
 *
 * A correct password yields the user's secret, which is a second bcrypt hash with another salt. Every node derives
 * the same secret, so a login needs no session. Neither the secret nor its stored digest makes guessing cheaper,
 * and the stored hash does not reveal the secret. */
#ifndef COORDD_API_ETCD_PASSWORD_H
#define COORDD_API_ETCD_PASSWORD_H

#include "base/slice.h"

enum { PASSWORD_JOBS_PER_ADDRESS = 512, PASSWORD_SALT_SIZE = 32 };

/* The library takes C strings, so a password cannot contain a zero byte. */
bool password_is_valid(struct slice password);
/* Whether it is a bcrypt hash with a cost of at most 16. A higher one would block all other logins for too long. */
bool password_hash_is_valid(struct slice hash);

struct password_job;
/* These take valid arguments and copy them. They return NULL if too many jobs are waiting. */
struct password_job *password_hash(uint64_t address, struct slice password);
struct password_job *password_check(uint64_t address, struct slice password, struct slice hash,
                                    struct slice salt);
/* Returns false while the job is in progress. The result is the hash or the secret, and empty on failure. */
bool password_job_result(struct password_job *job, struct slice *result);
/* Cancels the job if it has not finished. It may be NULL. */
void password_job_free(struct password_job *job);

#endif
