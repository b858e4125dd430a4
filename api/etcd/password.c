#include "api/etcd/password.h"

#include "base/blake2b.h"
#include "base/chain.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/access/etcd_users.h"
#include "coord/activity.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>

enum {
    PASSWORD_BYTES = 72, /* bcrypt ignores the rest. */
    COST_MIN = 4,
    COST_DEFAULT = 10, /* as in etcd */
    COST_MAX = 16,
    VERSION_AT = 2, /* The positions in a hash, which begins like "$2a$10$". */
    COST_AT = 4,
    SALT_AT = 7,
    RESULT_SIZE = 80,
    REMEMBERED_MAX = 1024
};

struct input {
    char password[PASSWORD_BYTES + 1], hash[PASSWORD_HASH_SIZE + 1], salt[PASSWORD_SALT_SIZE];
};

struct password_job {
    CHAIN_LINK(password_job) link;
    enum { WAITING, RUNNING, ABANDONED, DONE } state;
    uint64_t address, turn;
    struct input input;
    char result[RESULT_SIZE];
};

static struct {
    pthread_mutex_t lock; /* It also protects the state of each job. */
    CHAIN(, password_job) waiting;
    uint64_t turn;
    bool has_thread;
} queue = {.lock = PTHREAD_MUTEX_INITIALIZER};

bool password_is_valid(struct slice password)
{
    return !password.size || !memchr(password.data, 0, password.size);
}

static uint64_t cost_of(struct slice hash)
{
    hash = slice_skip(hash, COST_AT);
    return slice_take_number(&hash, 2);
}

bool password_hash_is_valid(struct slice hash)
{
    return hash.size == PASSWORD_HASH_SIZE && password_is_valid(hash) &&
           slice_starts_with(hash, SLICE("$2")) && strchr("aby", hash.data[VERSION_AT]) &&
           hash.data[COST_AT - 1] == '$' && hash.data[SALT_AT - 1] == '$' && cost_of(hash) >= COST_MIN &&
           cost_of(hash) <= COST_MAX;
}

/* --- the thread --- */

/* Without a salt, the library draws a random one. Returns NULL on failure. */
static const char *bcrypt(const char *password, uint64_t cost, const char *salt, struct crypt_data *data)
{
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    if (!crypt_gensalt_rn("$2b$", cost, salt, salt ? PASSWORD_SALT_SIZE : 0, setting, sizeof setting))
        return NULL;
    return crypt_rn(password, setting, data, sizeof *data);
}

static void derive_secret(struct password_job *job, struct crypt_data *data)
{
    struct input *input = &job->input;
    input->hash[VERSION_AT] = 'b'; /* What Go calls 2a is the library's 2b. */
    const char *hash = crypt_rn(input->password, input->hash, data, sizeof *data);
    if (!hash || CRYPTO_memcmp(hash, input->hash, PASSWORD_HASH_SIZE) != 0) return;
    hash = bcrypt(input->password, cost_of(slice_text(input->hash)), input->salt, data);
    if (!hash) return;
    struct blake2b secret = blake2b(slice_text(hash));
    char *end = stpcpy(job->result, "coordd_");
    for (size_t i = 0; i < sizeof secret.bytes; i++) snprintf(end + 2 * i, 3, "%02x", secret.bytes[i]);
}

/* Thousands of clients may share a user, so correct passwords are remembered. A lookup before the queue would
 * let a client test guesses without waiting for bcrypt. */
static void check(struct password_job *job, struct crypt_data *data)
{
    static struct remembered {
        struct blake2b input;
        char secret[RESULT_SIZE];
    } all[REMEMBERED_MAX];
    static size_t count;
    struct blake2b input = blake2b(slice_of(&job->input, sizeof job->input));
    for (size_t i = 0; i < count && i < REMEMBERED_MAX; i++) {
        if (CRYPTO_memcmp(&all[i].input, &input, sizeof input) != 0) continue;
        memcpy(job->result, all[i].secret, RESULT_SIZE);
        return;
    }
    derive_secret(job, data);
    if (!*job->result) return;
    struct remembered *oldest = &all[count++ % REMEMBERED_MAX];
    oldest->input = input;
    memcpy(oldest->secret, job->result, RESULT_SIZE);
}

static void run(struct password_job *job)
{
    struct crypt_data data = {0};
    if (*job->input.hash) {
        check(job, &data);
    } else {
        const char *hash = bcrypt(job->input.password, COST_DEFAULT, NULL, &data);
        if (hash) memcpy(job->result, hash, PASSWORD_HASH_SIZE);
    }
    explicit_bzero(&data, sizeof data);
}

static void destroy(struct password_job *job)
{
    explicit_bzero(job, sizeof *job);
    free(job);
}

/* If this returns NULL, the thread must end. */
static struct password_job *take_next(void)
{
    pthread_mutex_lock(&queue.lock);
    struct password_job *next = queue.waiting.first;
    CHAIN_EACH (job, &queue.waiting, link)
        if (job->turn < next->turn) next = job;
    if (next) {
        CHAIN_REMOVE(&queue.waiting, next, link);
        resource_release(RESOURCE_PASSWORD_CHECKS, 1);
        next->state = RUNNING;
        queue.turn = next->turn;
    }
    queue.has_thread = next != NULL;
    pthread_mutex_unlock(&queue.lock);
    return next;
}

static int64_t cpu_time_us(void)
{
    struct timespec time;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static void *work(void *unused)
{
    pthread_setname_np(pthread_self(), "passwords");
    for (struct password_job *job; (job = take_next());) {
        int64_t began_us = cpu_time_us();
        activity_turn();
        run(job);
        pthread_mutex_lock(&queue.lock);
        if (job->state == ABANDONED)
            destroy(job);
        else
            job->state = DONE;
        pthread_mutex_unlock(&queue.lock);
        int64_t took_us = cpu_time_us() - began_us;
        nanosleep(&(struct timespec){took_us / 1000000, took_us % 1000000 * 1000}, NULL);
    }
    return unused;
}

/* --- the API threads --- */

static bool enqueue(struct password_job *job)
{
    size_t own = 0;
    pthread_t thread;
    job->turn = queue.turn + 1;
    CHAIN_EACH (other, &queue.waiting, link) {
        if (other->address != job->address) continue;
        own++;
        job->turn = other->turn + 1;
    }
    /* The last places are for addresses that have few. */
    if (own >= PASSWORD_JOBS_PER_ADDRESS || !resource_fits(RESOURCE_PASSWORD_CHECKS, own + 1)) {
        resource_count_rejection(RESOURCE_PASSWORD_CHECKS);
        return false;
    }
    if (!queue.has_thread) {
        if (pthread_create(&thread, NULL, work, NULL)) return false;
        pthread_detach(thread);
        queue.has_thread = true;
    }
    CHAIN_APPEND(&queue.waiting, job, link);
    resource_reserve(RESOURCE_PASSWORD_CHECKS, 1);
    return true;
}

static void copy(char *to, size_t size, struct slice from)
{
    if (from.size) memcpy(to, from.data, from.size < size ? from.size : size);
}

struct password_job *password_check(uint64_t address, struct slice password, struct slice hash,
                                    struct slice salt)
{
    struct password_job *job = memory_new(sizeof *job);
    job->address = address;
    copy(job->input.password, PASSWORD_BYTES, password);
    copy(job->input.hash, PASSWORD_HASH_SIZE, hash);
    copy(job->input.salt, PASSWORD_SALT_SIZE, salt);
    pthread_mutex_lock(&queue.lock);
    bool queued = enqueue(job);
    pthread_mutex_unlock(&queue.lock);
    if (queued) return job;
    destroy(job);
    return NULL;
}

struct password_job *password_hash(uint64_t address, struct slice password)
{
    return password_check(address, password, SLICE(""), SLICE(""));
}

bool password_job_result(struct password_job *job, struct slice *result)
{
    pthread_mutex_lock(&queue.lock);
    bool done = job->state == DONE;
    pthread_mutex_unlock(&queue.lock);
    if (done) *result = slice_text(job->result);
    return done;
}

void password_job_free(struct password_job *job)
{
    if (!job) return;
    pthread_mutex_lock(&queue.lock);
    if (job->state == WAITING) {
        CHAIN_REMOVE(&queue.waiting, job, link);
        resource_release(RESOURCE_PASSWORD_CHECKS, 1);
    }
    if (job->state == RUNNING)
        job->state = ABANDONED;
    else
        destroy(job);
    pthread_mutex_unlock(&queue.lock);
}
