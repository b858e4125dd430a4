/* The situations in which test_mistakes.c calls each operation, and the fields that it cannot judge.
 * mistake_world.h describes the notation. */
#ifndef COORDD_TESTS_UNIT_API_MISTAKE_SCENES_H
#define COORDD_TESTS_UNIT_API_MISTAKE_SCENES_H

struct scene {
    const char *operations; /* names, or prefixes that end in a dot. The last scene is for all others. */
    const char *before;     /* steps. A request names the objects "x", and the last grant. */
    const char *fields;     /* what the request has in addition to made-up values for its required fields */
    const char *after;      /* steps that show the effects of a write */
};

#define LEASE "lease.create 'ttl':'10m';"
#define LOCKED "lock.acquire 'name':'y';+2s;lock.acquire 'name':'x','owner':'o';"
#define LOCK_AFTER "lock.get 'name':'x';lock.acquire 'name':'x','wait':'5m';+5s;+1m;lock.get 'name':'x';+1h"
#define LED "election.campaign 'name':'y','candidate':'o';election.campaign 'name':'x','candidate':'o';"
#define ELECTION_AFTER                                                                                       \
    "election.get 'name':'x';election.campaign 'name':'x','candidate':'n','wait':'5m';+5s;+1m;+1h"
#define KEYS                                                                                                 \
    LEASE "kv.put 'key':'a/b','value':'2';kv.put 'key':'x','value':'0';+2s;kv.put "                          \
          "'key':'x','value':'1','ttl':'1m';"                                                                \
          "kv.put 'key':'y','value':'0';" LEASE
#define TASK(fields) "queue.enqueue 'queue':'x'," fields ";"
#define CLAIM "queue.claim 'queue':'x','worker':'w';"
#define CLAIM_ALL "queue.claim 'queue':'x','max':20;"
#define FINISH(how) "queue." how " 'queue':'x','id':$id,'token':$token;"
#define DEAD_TASK(fields) TASK("'max_attempts':1," fields) CLAIM FINISH("fail")
#define BACKLOG                                                                                              \
    DEAD_TASK("'group':'g'")                                                                                 \
    DEAD_TASK("'key':'k'") TASK("'payload':1") TASK("'payload':2") TASK("'payload':3")
#define RETRY CLAIM FINISH("fail") "+1100ms;" CLAIM_ALL
#define WORK                                                                                                 \
    "queue.get_task 'queue':'x','id':$id;" CLAIM FINISH("fail") "+1100ms;+1h;" CLAIM FINISH(                 \
        "fail") "+2100ms;+1h;" CLAIM "+5s;+1h;+1h;" CLAIM "+1h;+1h;" CLAIM FINISH("complete")                \
        TASK("'priority':9") "+1m;" TASK("'group':'g'") TASK("'group':'g'") TASK("'group':'h','key':'k'")    \
            TASK("'key':'k','dedup':'off'") TASK("'key':'k'")                                                \
                TASK("'payload':1") "queue.cancel 'queue':'x','id':$id;" TASK(                               \
                    "'payload':2") "queue.cancel 'queue':'x','id':$id;" DEAD_TASK("'priority':0")            \
                    CLAIM FINISH("fail")                                                                     \
                        CLAIM_ALL TASK("'key':'k'") "+1m;queue.list_tasks 'queue':'x';+2d;queue.list_tasks " \
                                                    "'queue':'x';+30d;queue.list_tasks 'queue':'x'"
#define RUNS                                                                                                 \
    "+1h;" CLAIM FINISH("fail") "+1m;" CLAIM                                                                 \
                                "+1h;+1h;queue.purge 'queue':'x';+5h;+200d;queue.list_tasks 'queue':'x'"
#define MEMBERS                                                                                              \
    "group.put 'group':'x','leader':true;group.join 'group':'x','id':'y','zone':'z';group.join "             \
    "'group':'x','id':'x';"
#define GROUP_AFTER                                                                                          \
    "group.members 'group':'x';group.join 'group':'x','id':'a';group.join 'group':'x','id':'b';group.leave " \
    "'group':'x','id':'b','token':$token;"                                                                   \
    "+20s;group.join 'group':'x','id':'a';+5s;+2m;group.members 'group':'x';+2d;group.members "              \
    "'group':'x';+2d;group.members 'group':'x'"
#define CALLS(counts) "breaker.report 'name':'x'," counts ";breaker.ask 'name':'x';"
#define BOTH(operation, fields) operation " 'name':'y'" fields ";" operation " 'name':'x'" fields ";"
#define POLICY BOTH("policy.put", ",'rules':[]")
#define ISSUER "'issuer':'x'," KEYS_OF_ISSUER
#define KEYS_OF_ISSUER                                                                                       \
    "'audience':'x','keys':[{'kty':'OKP','crv':'Ed25519','x':'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'}" \
    "]"

static const struct scene scenes[] = {
    {"lease.", LEASE LEASE, "", "lease.get 'id':$lease;+1m;+1h"},
    {"lock.acquire lock.acquire_many", LEASE, "", LOCK_AFTER},
    {"lock.acquire lock.acquire_many", LOCKED, "", ""},
    {"lock.acquire_many", LOCKED, "'names':['x','z']", ""},
    {"lock.acquire_many", "", "", "lock.acquire 'name':'x','mode':'shared'"},
    {"lock.acquire lock.acquire_many", LOCKED "lock.acquire 'name':'x','wait':'5m';", "'wait':'5m'", "+1m"},
    {"lock.acquire", LOCKED "lock.acquire 'name':'x','owner':'w','wait':'5m';", "'wait':'5m'", "+1m"},
    {"lock.list", LOCKED "lock.release 'name':'x','token':$token;", "", ""},
    {"lock.release_many", "lock.acquire_many 'names':['x','y'];", "", LOCK_AFTER},
    {"lock.transfer", LOCKED LEASE, "'to':$lease", LOCK_AFTER},
    {"lock.", LOCKED, "", LOCK_AFTER},
    {"election.campaign", LEASE, "", ELECTION_AFTER},
    {"election.campaign", "election.campaign 'name':'x','candidate':'x';", "", ""},
    {"election.campaign", LED, "'priority':1,'wait':'5m'", ""},
    {"election.campaign", LED "election.campaign 'name':'x','candidate':'w','wait':'5m';", "'wait':'5m'",
     "+1m"},
    {"election.transfer", LED "election.campaign 'name':'x','candidate':'x','wait':'5m';", "",
     ELECTION_AFTER},
    {"election.", LED, "", ELECTION_AFTER},
    {"kv.put", KEYS, "'value':'2'", "kv.get 'key':'x';+5s;+1h"},
    {"kv.compare", KEYS, "'key':'x','value':'1'", ""},
    {"kv.delete_prefix", KEYS, "'from':'a'", ""},
    {"kv.", KEYS, "", ""},
    {"kv.put kv.delete", "", "'value':'2'", ""},
    {"kv.compare", KEYS, "'value':'1','key':'y'", ""},
    {"txn", KEYS, "'if':[{'op':'kv.compare','key':'x','value':'2'}]", ""},
    {"txn", KEYS, "", ""},
    {"guard.put", "", "'lock':'x'", "kv.put 'key':'x','value':''"},
    {"guard.", "guard.put 'prefix':'x','lock':'x';guard.put 'prefix':'y','lock':'x';", "", ""},
    {"queue.put queue.patch", "queue.put 'queue':'x';", "", TASK("'payload':0") WORK},
    {"queue.enqueue queue.enqueue_many", LEASE, "", WORK},
    {"queue.claim queue.claim_any queue.purge queue.redrive queue.list_tasks queue.get", BACKLOG LEASE, "",
     "+5s;+1m"},
    {"queue.put queue.patch", "queue.put 'queue':'x';", "",
     TASK("'group':'g'") TASK("'group':'g'") CLAIM FINISH("fail") CLAIM_ALL "+2s;" CLAIM FINISH("complete")
         CLAIM_ALL},
    {"queue.enqueue queue.enqueue_many", TASK("'payload':1") TASK("'priority':7"), "", CLAIM_ALL},
    {"queue.delete queue.claim queue.claim_any", "queue.put 'queue':'x','retain_max':5;", "", "+5s"},
    {"queue.get", "queue.put 'queue':'x','retain_max':5;", "", ""},
    {"queue.list_tasks", "+4000d;" TASK("'payload':1"), "", ""},
    {"queue.list_groups queue.cancel_many", TASK("'group':'x'") TASK("'group':'x'") TASK("'group':'y'") CLAIM,
     "", "queue.list_tasks 'queue':'x';+5s;+1m"},
    {"queue.patch_group", TASK("'group':'x'") TASK("'group':'x'"), "'group':'x'", CLAIM_ALL},
    {"queue.patch_group",
     "queue.put 'queue':'x','group_concurrency':0;" TASK("'group':'x'") TASK("'group':'x'"), "'group':'x'",
     CLAIM_ALL},
    {"queue.claim_any",
     TASK("'payload':1") TASK("'payload':1") "queue.enqueue 'queue':'y';queue.claim_any 'queues':['x','y'];",
     "'queues':['x','y']", ""},
    {"queue.next", BACKLOG "queue.enqueue 'queue':'y';", "", ""},
    {"queue.next", "queue.put 'queue':'x';", "", ""},
    {"queue.redrive", TASK("'delay':'1h'"), "'id':$id", ""},
    {"queue.", "queue.put 'queue':'y';" BACKLOG "queue.claim 'queue':'x','worker':'v';" CLAIM, "'id':$id",
     "queue.get_task 'queue':'x','id':$id;" CLAIM_ALL "+2s;" CLAIM_ALL "+1m;" CLAIM_ALL},
    {"schedule.put", TASK("'priority':7"), "'every':'1h'", "schedule.run 'schedule':'x';" CLAIM_ALL RUNS},
    {"schedule.patch", TASK("'priority':7") "schedule.put 'schedule':'x','queue':'x','every':'1h';",
     "'payload':1", "schedule.run 'schedule':'x';" CLAIM_ALL},
    {"schedule.",
     "schedule.put 'schedule':'y','queue':'y','every':'99d';schedule.put "
     "'schedule':'x','queue':'x','every':'1h';",
     "'payload':1", RUNS},
    {"group.put group.patch group.delete", "group.put 'group':'x';", "", GROUP_AFTER},
    {"group.leave group.drain", MEMBERS, "'token':$token", GROUP_AFTER},
    {"group.broadcast_get group.broadcast_ack group.broadcasts",
     MEMBERS "group.broadcast 'group':'x','name':'x';", "'number':$number",
     "group.broadcast_get 'group':'x','number':$number"},
    {"group.leave", MEMBERS, "", ""},
    {"group.shards",
     "group.put 'group':'x','shards':4;group.join 'group':'x','id':'y';group.join 'group':'x','id':'x';+1m;",
     "", ""},
    {"group.members group.wait group.nginx group.http_sd group.http_sd_all",
     "group.join 'group':'x','id':'y','address':'a:1';group.join "
     "'group':'x','id':'x','initial_health':'fail';",
     "'count':2", ""},
    {"group.broadcast", MEMBERS, "",
     "group.broadcast_ack 'group':'x','number':$number,'member':'x','token':$token;+5s;+2m"},
    {"group.", "group.put 'group':'y';" MEMBERS, "", GROUP_AFTER},
    {"once.begin", LEASE, "",
     "once.complete 'name':'x','token':$token;+1h;once.begin 'name':'x';+1h;once.begin 'name':'x'"},
    {"once.begin", "", "", "+1m;once.begin 'name':'x'"},
    {"once.forget", "once.begin 'name':'x';once.complete 'name':'x','token':$token;", "", ""},
    {"once.", BOTH("once.begin", ""), "", "once.get 'name':'x'"},
    {"counter.add", "", "'by':-1", ""},
    {"counter.", BOTH("counter.set", ",'value':5"), "", "+1h"},
    {"latch.", BOTH("latch.set", ",'count':5"), "", "+1h"},
    {"barrier.enter", LEASE, "", "+5s;+1m"},
    {"barrier.enter", "", "'parties':2", ""},
    {"barrier.", BOTH("barrier.enter", ",'id':'x','parties':1"), "", ""},
    {"limit.", BOTH("limit.take", ",'rate':5"), "'rate':5", "+1s;limit.get 'name':'x'"},
    {"limit.take", "limit.take 'name':'x','rate':1;", "", ""},
    {"breaker.", BOTH("breaker.put", ""), "",
     CALLS("'failed':2") "+4s;" CALLS("'ok':17,'failed':1")
         CALLS("'failed':30") "+5s;" CALLS("'ok':1") "+1m;" CALLS("'ok':1") CALLS("'ok':1")},
    {"commit.done",
     "commit.begin 'name':'x','participants':['x'];commit.vote 'name':'x','participant':'x','vote':'yes';",
     "", ""},
    {"commit.begin", "", "", "+5s;+1m"},
    {"commit.", BOTH("commit.begin", ",'participants':['x']"), "", ""},
    {"policy.put", "", "", ""},
    {"policy.", POLICY, "'rules':[{'path':'/kv/x','may':['read']}]", ""},
    {"journal.list", LOCKED "lock.break 'name':'x';+5s;lock.break 'name':'y';", "", ""},
    {"issuer.put", POLICY, ISSUER, ""},
    {"issuer.", "issuer.put 'name':'x'," ISSUER ";issuer.put 'name':'y','issuer':'y'," KEYS_OF_ISSUER ";", "",
     ""},
    {"quota.",
     "quota.put 'name':'x','paths':['/kv/x'],'max_bytes':9;quota.put "
     "'name':'y','paths':['/kv/y'],'max_bytes':9;",
     "'paths':['/kv/x']", ""},
    {"fence.check", LOCKED, "", ""},
    {"wait", "", "'until':['revision:1']", ""},
    {"wait", "", "'until':['revision:1','key:x:exists']", ""},
    {"", KEYS, "", ""},
};

/* Valid values of the fields for which "x" or 1 is none. */
static const struct {
    const char *fields, *value;
} special_samples[] = {
    {"token", "$token"},
    {"queue.next:id queue.redrive:id", "$id"},
    {"policy.put:path", "'/kv/x'"},
    {"may", "['read']"},
    {"cluster.add:peer", "'a:1'"},
};

/* In the following lists, an entry is FIELD or OPERATION:FIELD. */

/* The test cannot execute these operations, or has no scene for them. It only observes their parsed arguments. */
static const char *const parsed_only = "group.pick group.owners group.report group.shard_ack token. znode.";

/* Zero is the same as an omission here, and both mean none. Fields whose description explains 0 need no entry. */
static const char *const zero_means_none =
    "wait delay cooldown jitter older_than not_before start end since priority load inflight ok failed slow "
    "breaker.report:token enqueued_after "
    "group.leader_ack:token "
    "znode.import_begin:bytes permissions czxid mzxid pzxid ctime_ms mtime_ms version aversion sequence "
    "offset zxid";

/* These fields need no companion, but show their effect only in a situation that the scenes lack. */
static const char *const unobserved =
    /* The node does the waiting, or the request needs a header. */
    "wait:wait group.wait:wait journal.list:wait barrier.leave:wait separable "
    /* It applies to each item of a list, which a program may compute, and which Go omits if it is nil. */
    "on_dep_fail "
    /* Only the leader's heartbeats and picks use these. */
    "guard guard_max rise fall panic eject detector weight resume "
    /* These need a live former holder, a JWT, journal entries, a large history or several claims. */
    "lease.revoke:assume_dead queue.delete:assume_dead group.delete:assume_dead group.join:assume_dead "
    "group.leave:assume_dead scope_match lasting_configuration journal.list:kind journal.list:limit "
    "until_time "
    "history.put:keep queue.next:queues queue.next:order";

#endif
