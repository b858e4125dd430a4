/* The keys of the state store. The first byte of a key is the kind of its row. These bytes are persisted,
 * so add new kinds but never change or reuse one.
 *
 * Numbers in keys are 8 bytes and big-endian, so that they sort numerically. A name that is followed by
 * more data is terminated by a zero byte, which names cannot contain.
 *
 * Each comment below has the form "rest of the key -> value". In them:
 * - "0" is the terminating zero byte, and "index" is the index of a log entry.
 * - "(none)" means that the key is only the kind byte.
 * - "tag" is a byte string with which a primitive identifies one of its objects (object/object.h).
 * - An "eviction index" orders the objects of a kind by age, so that the oldest idle ones can be evicted.
 *   Its rows are "index, name -> empty" and "(none) -> number of objects" (object/object.h). */
#ifndef COORDD_COORD_STORE_KEY_H
#define COORDD_COORD_STORE_KEY_H

#include "base/arena.h"
#include "base/check.h"

enum key_kind {
    KEY_LEASE = 'l',           /* lease -> lease_row; see LEASE_DORMANT_BYTE */
    KEY_LEASE_DORMANT = 0x90,  /* the lease time and the index of dormant leases (lease/lease_dormant.c) */
    KEY_LEASE_ALIAS = '@',     /* alias -> lease (lease/lease_alias.h) */
    KEY_ATTACHMENT = 'a',      /* lease, primitive code, tag -> empty, or a claim (kv/kv_claim.h) */
    KEY_SESSION = 's',         /* node ID -> the node's session lease */
    KEY_WAIT = 'w',            /* index -> primitive code, tag */
    KEY_ABORT = '%',           /* abort ID, identity -> abort_row (wait_abort.h) */
    KEY_DEFERRED = 'p',        /* position -> primitive code, tag (background/work_turns.h) */
    KEY_TIMER = 'd',           /* entry time, primitive code, tag -> empty */
    KEY_LOCK = 'L',            /* name -> lock_row */
    KEY_LOCK_HOLDER = 'H',     /* name 0, fencing token -> holder_row */
    KEY_LOCK_WAITER = 'W',     /* name 0, queue position -> waiter_row */
    KEY_LOCK_KEPT = 'F',       /* eviction index of locks */
    KEY_LOCK_MANY = 'M',       /* index of the request -> lock_many: a wait for several locks */
    KEY_EVENT = 'e',           /* index -> the events of that entry (event.h) */
    KEY_HISTORY = '>',         /* (none) -> retention; revision -> end of its pin (history/retention.h) */
    KEY_FREE_SPACE = '?',      /* node ID -> the free bytes of its disk (history/history.h) */
    KEY_DROPPED = '~',         /* (none) -> the paths of dropped events (history/dropped.h) */
    KEY_ELECTION = 'E',        /* name -> election_row */
    KEY_CANDIDATE = 'C',       /* name 0, queue position -> candidate_row */
    KEY_ELECTION_KEPT = 'G',   /* eviction index of elections */
    KEY_KEY = 'k',             /* KV key -> its newest kv_version, without the value */
    KEY_KEY_DELETED = 'x',     /* deleted KV key -> its newest kv_version, for the history */
    KEY_VERSION = 'v',         /* index, KV key -> kv_version with the value */
    KEY_SPACE = 'K',           /* (none) -> kv_space: the dense revision */
    KEY_COUNT = '=',           /* tier, KV key -> the keys and bytes of that bucket (kv/kv_count.h) */
    KEY_COMPACTED = '<',       /* (none) -> the revision of the last etcd compaction */
    KEY_LEASE_KEYS = 'n',      /* lease -> number of its KV keys, if more than one */
    KEY_DELETION = ';',        /* index -> deletion: a large range that is being deleted */
    KEY_GUARD = 'g',           /* KV key prefix -> guard_row: the lock that guards it */
    KEY_RETRY = 'i',           /* idempotency key -> retry_row; (none) -> number of keys */
    KEY_RETRY_BLOCK = '`',     /* most of an idempotency key -> responses (txn/retry_block.h) */
    KEY_RETRY_SHARE = ' ',     /* the large stored responses, by age (txn/retry_share.h) */
    KEY_RETRY_WAIT = 'j',      /* index of a waiting request -> its idempotency key */
    KEY_QUEUE = 'Q',           /* queue -> queue_row; queue.h explains the rows of queues */
    KEY_QUEUE_KEPT = 'q',      /* eviction index of queues */
    KEY_QUEUE_MINUTE = 'm',    /* queue 0, minute -> queue_minute: statistics */
    KEY_TASK_ID = 'I',         /* (none) -> the highest task ID */
    KEY_TASK = 'T',            /* task -> task: the mutable part */
    KEY_TASK_BODY = 'B',       /* task -> task_body: the immutable part */
    KEY_TASK_RESULT = 'R',     /* task -> its result */
    KEY_FORMER = 0x98,         /* primitive, name 0, part, token -> a former holder (grant/former.h) */
    KEY_TASK_ERROR = '\'',     /* task, slot -> a long error (queue_error.h) */
    KEY_TASK_STATE = 't',      /* queue 0, state, index, task -> see queue_index.h */
    KEY_TASK_KEY = 'U',        /* queue 0, key -> the live task that owns this key */
    KEY_TASK_AFTER = 'A',      /* task, dependent task -> empty, or 1 byte once it stops counting */
    KEY_READY = 'r',           /* queue 0, rank, task -> see queue_index.h; tasks to dispatch */
    KEY_LANE = 'N',            /* queue 0, kind, name -> lane: the slots of a task group or key */
    KEY_LANE_TASK = 'O',       /* queue 0, kind, name 0, task -> empty: the task waits in the lane */
    KEY_GROUP_TURN = 0x7f,     /* the turns of task groups without a limit (queue_turns.h) */
    KEY_QUEUE_WAITER = 'c',    /* queue 0, index -> queue_waiter: a waiting claim */
    KEY_CLAIM_ANY = '\\',      /* claims that wait in several queues (queue_claim_any_row.h) */
    KEY_WORKER = 'Z',          /* queue 0, worker -> worker_row: statistics */
    KEY_WORKER_KEPT = 'z',     /* eviction index of workers; the name is "queue 0, worker" */
    KEY_SCHEDULE = 'S',        /* name -> schedule_row */
    KEY_GROUP = 'P',           /* group -> group_row; group.h explains the rows of groups */
    KEY_GROUP_KEPT = 'f',      /* eviction index of groups */
    KEY_MEMBER = 'D',          /* group 0, member -> member */
    KEY_MEMBER_PAST = 'h',     /* group 0, member -> member_past: its history */
    KEY_MEMBER_STATE = 'y',    /* group 0, state, index, member -> empty */
    KEY_SHARD = 'X',           /* group 0, number -> shard */
    KEY_SHARD_OF = 'Y',        /* group 0, member 0, number -> empty: the member has that shard */
    KEY_BROADCAST = 'b',       /* group 0, index -> broadcast */
    KEY_BROADCAST_ACK = 'u',   /* group 0, index, member -> ack */
    KEY_TOTALS = 'J',          /* (none) -> totals: sums over all groups */
    KEY_LEVEL = 'V',           /* (none) -> the cluster feature level (level.h); 1 if absent */
    KEY_OFFER = 'o',           /* index -> offer: a provisional grant (offer.h) */
    KEY_LEASE_HOLDS = '0',     /* lease -> number of its attachments, only if it has had many */
    KEY_LOST = '1',            /* first index of a new cluster -> last index of the old state */
    KEY_IMPORTED = '{',        /* first index of a new cluster -> fingerprint of its etcd snapshot */
    KEY_UNCONFIRMED = '}',     /* last revision of a range -> its first (history/unconfirmed.h) */
    KEY_WALL_TIME = '2',       /* (none) -> wall-clock time minus entry time (wall_time.h) */
    KEY_WALL_TIMER = '3',      /* like KEY_TIMER, but by wall-clock time */
    KEY_TZDATA = '4',          /* (none) -> the newest tzdata version that schedules use */
    KEY_JOURNAL = '5',         /* number -> journal_entry (journal/journal.h) */
    KEY_ACCESS = '6',          /* (none) -> access_row; 'a': access_admins.h; 'i': retry_scope.h */
    KEY_AUDIT = '^',           /* history, row kind, ... -> audit rows (journal/journal_rows.h) */
    KEY_POLICY = '7',          /* name -> policy_row */
    KEY_TOKEN = '8',           /* name -> token_row */
    KEY_CREDENTIAL = '9',      /* digest of an access token -> the token's name */
    KEY_BLOCKED_REQUEST = '&', /* operation, name 0, index -> a waiting request (blocked_request.h) */
    KEY_ONCE = '!',            /* name -> once */
    KEY_ONCE_KEPT = '"',       /* eviction index of once objects */
    KEY_BARRIER = '|',         /* name -> barrier */
    KEY_BARRIER_KEPT = '/',    /* eviction index of barriers */
    KEY_COUNTER = '+',         /* name -> counter */
    KEY_LATCH = '_',           /* name -> latch */
    KEY_LIMIT = '#',           /* name -> limit: a rate limiter */
    KEY_LIMIT_KEPT = '$',      /* eviction index of rate limiters */
    KEY_BREAKER = '(',         /* name -> breaker */
    KEY_BREAKER_KEPT = ')',    /* eviction index of circuit breakers */
    KEY_COMMIT = '*',          /* name -> commit: a two-phase commit */
    KEY_COMMIT_KEPT = ',',     /* eviction index of two-phase commits */
    KEY_ON_EXPIRE = '-',       /* lease -> on_expire: the actions to run when it expires */
    KEY_QUOTA = '.',           /* name -> quota_row: a storage quota */
    KEY_USAGE = ':',           /* see object/quota_rows.h */
    KEY_ISSUER = '[',          /* name -> issuer (issuer/issuer.h) */
    KEY_ISSUER_INDEX = ']',    /* see issuer.h */
    KEY_HORIZON = 0x81,        /* (none) -> the time up to which deadlines have passed (background/due.h) */
    KEY_TIMER_LINE = 0x82,     /* the timers of objects that have many (background/timer_line.h) */
    KEY_WORK_TURN = 0x83,      /* (none) -> the deferred work that is next (background/work_turns.h) */
    KEY_QUEUE_PASS = 0x84,     /* the progress of passes over tasks (queue_edge.h, queue_renew_row.h) */
    KEY_ZNODE = 0x85,          /* path without its first slash -> znode (znode/znode_tree.h) */
    KEY_ZNODE_DATA = 0x86,     /* the same -> its data, unless that is empty */
    KEY_ZNODE_TREE = 0x87,     /* (none) -> the zxid and the totals */
    KEY_ZNODE_SESSION = 0x88,  /* lease -> znode_session */
    KEY_ZNODE_OWNED = 0x89,    /* lease, path -> empty: an ephemeral znode */
    KEY_ZNODE_TIMER = 0x8a,    /* tag of a timer -> the path of a container or TTL znode */
    KEY_ZNODE_AT_RISK = 0x8b,  /* like KEY_ZNODE -> empty: the diagnosis warns about it */
};

enum {
    KEY_SIZE_MAX = 511, /* The size of any row key that does not contain a KV key. */
    ROW_KEY_MAX = 4127  /* The size of any row key. Below level 6, none exceeds KEY_SIZE_MAX. */
};

/* A key under construction. */
struct key {
    size_t size;
    uint8_t bytes[KEY_SIZE_MAX];
};

struct key key_of(enum key_kind kind);
struct key key_with(enum key_kind kind, struct slice rest);
struct key key_numbered(enum key_kind kind, uint64_t number);
struct key key_named(enum key_kind kind, struct slice name);
/* Returns the key of a timer, whose number is a time, or of an attachment, whose number is a lease. */
struct key key_tagged(enum key_kind kind, uint64_t number, uint8_t primitive, struct slice tag);
void key_number(struct key *key, uint64_t number);
void key_byte(struct key *key, uint8_t byte);
/* Appends the name and its terminating zero byte. */
void key_name(struct key *key, struct slice name);
/* Appends the bytes without a terminator. */
void key_bytes(struct key *key, struct slice bytes);
/* Returns the smallest key that is greater than `key`. The result may be assigned to the struct that `key`
 * points into. */
struct key key_after(struct slice key);

static inline struct slice key_slice(const struct key *key)
{
    return slice_of(key->bytes, key->size);
}

/* A row key that can contain a KV key, with space for the zero byte that makes its successor. Copying or
 * zeroing this struct is expensive, so declare it without an initializer and pass it by pointer. */
struct long_key {
    size_t size;
    uint8_t bytes[ROW_KEY_MAX + 1];
};

static inline struct slice long_key_slice(const struct long_key *key)
{
    return slice_of(key->bytes, key->size);
}

/* The following functions return the whole key. The first two append to it, and the others replace it. */
static inline struct slice long_key_bytes(struct long_key *key, struct slice bytes)
{
    CHECK(bytes.size <= sizeof key->bytes - key->size);
    if (bytes.size) memmove(key->bytes + key->size, bytes.data, bytes.size);
    key->size += bytes.size;
    return long_key_slice(key);
}

static inline struct slice long_key_byte(struct long_key *key, uint8_t byte)
{
    CHECK(key->size < sizeof key->bytes);
    key->bytes[key->size++] = byte;
    return long_key_slice(key);
}

static inline struct slice long_key_set(struct long_key *key, struct slice bytes)
{
    key->size = 0;
    return long_key_bytes(key, bytes);
}

static inline struct slice long_key_of(struct long_key *key, enum key_kind kind)
{
    key->size = 0;
    return long_key_byte(key, (uint8_t)kind);
}

static inline struct slice long_key_with(struct long_key *key, enum key_kind kind, struct slice rest)
{
    long_key_of(key, kind);
    return long_key_bytes(key, rest);
}

static inline struct slice long_key_numbered(struct long_key *key, enum key_kind kind, uint64_t number)
{
    uint64_t big_endian = __builtin_bswap64(number);
    return long_key_with(key, kind, slice_of(&big_endian, sizeof big_endian));
}

static inline struct slice long_key_tagged(struct long_key *key, enum key_kind kind, uint64_t number,
                                           uint8_t primitive, struct slice tag)
{
    long_key_numbered(key, kind, number);
    long_key_byte(key, primitive);
    return long_key_bytes(key, tag);
}

/* Returns how many rows a key or a path counts as in a limit on rows. It is 1 for every key below level 6. */
static inline uint64_t key_weight(struct slice key)
{
    return 1 + key.size / (KEY_SIZE_MAX + 1);
}

#endif
