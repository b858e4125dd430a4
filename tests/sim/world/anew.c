/* Clusters that follow another: restored from a backup, recovered from the disk of one survivor, or created
 * empty, again and again and in any order, and killed while it is done. Some lives end so, in a process of
 * their own, amid the faults; the calm comes as always.
 *
 * Each is a cluster of one, with clients that remember what other clusters gave them. Held: tokens,
 * revisions, leases and ids of tasks are larger than all that was given before; who held a lock is fenced,
 * unless the state that goes on has that hold; the history begins anew; who follows a lock is told when it is
 * not as it was seen. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/lease/lease_dormant.h"
#include "coord/event.h"
#include "coord/store/key.h"
#include "coord/primitive/backup.h"
#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coordd/config/config_node.h"
#include "coordd/process/clock.h"
#include "coordd/offline/survivor.h"
#include "storage/snapshot/backup.h"
#include "storage/disk.h"
#include "tests/sim/judges/ledger.h"
#include "tests/support/calls.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BEGINNINGS = 8, HOLDERS = 400, BACKUPS = 4, STEPS = 40, ANSWER_MS = 10000, FOLLOWED = 6 };

struct holder {
    char lock[LEDGER_NAME];
    uint64_t token;
    bool holds; /* by the state that the present cluster began with, or granted by it */
};

static struct {
    struct sim_node *sim; /* the present cluster; NULL: there is none yet */
    bool has_peers;       /* Its node is still a member of the first cluster. */
    const struct call *answer;
    struct holder holders[HOLDERS];
    size_t holder_count;
    struct buffer backups[BACKUPS];
    size_t backup_count;
    struct given {
        uint64_t revision, task;
    } before, now; /* the newest ones that clients know, of all clusters before, and of all */
    struct buffer *restoring;
    struct observer {
        uint64_t since, revision; /* since when it asks for changes; of the lock, as it was seen last */
    } observers[FOLLOWED];
} anew;

bool anew_has_begun(void)
{
    return anew.sim;
}

bool anew_takes(const struct call *calls)
{
    if (anew.sim) anew.answer = calls;
    return anew.sim;
}

/* --- its only node --- */

static void die(struct sim_node *sim)
{
    sim_trace("%s is down", sim->name);
    sim->node = NULL;
    world.now_ms += sim->lag_ms; /* The next process must not see an earlier time. */
    sim->lag_ms = 0;
    network_forget(sim);
    mailbox_crash(sim);
    disk_crash(sim);
    store_crash(sim);
}

/* False: it died meanwhile. */
static bool live(struct sim_node *sim, void (*act)(struct sim_node *sim))
{
    sim_current = sim;
    int how = setjmp(sim->death);
    if (how == DEATH_NONE) {
        act(sim);
        world.now_ms += sim->lag_ms;
        sim->lag_ms = 0;
    } else {
        die(sim);
    }
    sim_current = NULL;
    return how == DEATH_NONE;
}

static void open_node(struct sim_node *sim)
{
    char error[600] = "";
    struct node_settings settings = config_node_defaults();
    settings.data_dir = sim->data_dir;
    settings.name = sim->name;
    settings.peer_listen = anew.has_peers ? sim->address : NULL;
    settings.log_keep_bytes = 0;
    settings.mailbox = (struct mailbox *)sim;
    sim->offset_ms = draw(1000000) + 1000;
    sim->node = node_open(&settings, error, sizeof error);
    if (!sim->node) sim_fail("%s does not start as a new cluster: %s", sim->name, error);
}

static void turn_node(struct sim_node *sim)
{
    if (!node_turn(sim->node)) sim_fail("%s stopped by itself", sim->name);
    raft_check(sim->node->raft);
}

static void step(void)
{
    struct sim_node *sim = anew.sim;
    world.now_ms += sim->run_at_ms > world.now_ms ? 1 + draw(20) : 0;
    if (!sim->node)
        live(sim, open_node);
    else
        live(sim, turn_node);
}

/* NULL: it died before it had answered. */
static const struct call *ask(struct call *call)
{
    struct sim_node *sim = anew.sim;
    uint64_t number = call->number, limit_ms = world.now_ms + ANSWER_MS;
    while (!sim->node) step();
    const struct node *process = sim->node;
    call->request.arrived_ms = node_clock_ms(sim);
    anew.answer = NULL;
    mailbox_submit((struct mailbox *)sim, one_call(call));
    while (sim->node == process && !anew.answer) {
        if (world.now_ms > limit_ms) sim_fail("a new cluster does not answer");
        step();
    }
    if (anew.answer) CHECK(anew.answer->number == number);
    return anew.answer;
}

/* --- what its clients do --- */

static void remember(const char *lock, uint64_t token, bool holds)
{
    struct holder *holder = &anew.holders[anew.holder_count % HOLDERS];
    *holder = (struct holder){.token = token, .holds = holds};
    snprintf(holder->lock, sizeof holder->lock, "%s", lock);
    anew.holder_count++;
}

static void judge_new(const char *what, uint64_t number, uint64_t before)
{
    if (number <= before)
        sim_fail("a new cluster gives %s %llu, and clients know %llu from before", what,
                 (unsigned long long)number, (unsigned long long)before);
}

static void acquire(void)
{
    char line[80], lock[2] = {(char)('a' + draw(6)), 0};
    snprintf(line, sizeof line, "name=%s owner=c%u ttl=%us", lock, new_name(), 1 + (unsigned)draw(30));
    const struct call *answer = ask(make_call("lock.acquire", line));
    if (!answer || answer->response.outcome != OUTCOME_CREATED) return;
    uint64_t token = view_number(answer->response.shape, answer->response.result, "token");
    judge_new("token", token, anew.before.revision);
    judge_new("a lease of entry",
              view_number(answer->response.shape, answer->response.result, "lease") >> LEASE_ENTRY_BITS,
              anew.before.revision);
    anew.now.revision = token;
    remember(lock, token, true);
}

static void enqueue(void)
{
    const struct call *answer = ask(make_call("queue.enqueue", "queue=anew payload=1"));
    if (!answer || answer->response.outcome != OUTCOME_CREATED) return;
    uint64_t id = view_id(answer->response.shape, answer->response.result, "id");
    judge_new("task", id, anew.before.task);
    anew.now.task = id;
}

/* Somebody who holds a lock, or once did, writes behind its fence, or gives it back. */
static void act_as_holder(void)
{
    if (!anew.holder_count) return;
    const struct holder *holder =
        &anew.holders[draw(anew.holder_count < HOLDERS ? anew.holder_count : HOLDERS)];
    char line[LEDGER_NAME + 40];
    struct call *call = make_call("kv.put", "key=anew value=x");
    call_guard(call, (struct slice){0}, slice_text(holder->lock), holder->token);
    const struct call *answer = ask(call);
    if (!answer) return;
    if (answer->response.outcome == OUTCOME_FENCED) {
        mark(MARK_FENCED_ANEW);
    } else if (outcome_is_good(answer->response.outcome)) {
        if (!holder->holds)
            sim_fail("token %llu of lock %s passes the fence of a cluster that did not give it",
                     (unsigned long long)holder->token, holder->lock);
        judge_new("revision", answer->response.revision, anew.before.revision);
        anew.now.revision = answer->response.revision;
    }
    snprintf(line, sizeof line, "name=%s token=%llu", holder->lock, (unsigned long long)holder->token);
    if (draw(2) && holder->holds) ask(make_call("lock.release", line));
}

static void see(struct observer *observer, const struct record *shape, const void *lock, uint64_t revision)
{
    observer->revision = view_number(shape, lock, "revision");
    observer->since = draw(2) ? revision : observer->revision;
}

/* Somebody follows a lock, whatever cluster it is in. */
static void observe(void)
{
    size_t number = draw(FOLLOWED);
    struct observer *observer = &anew.observers[number];
    const char line[] = {'n', 'a', 'm', 'e', '=', (char)('a' + number), 0};
    struct call *poll = make_call("lock.get", line);
    poll->request.since_given = true;
    poll->request.since = observer->since;
    const struct call *answer = ask(poll);
    if (answer && answer->response.outcome == OUTCOME_UNCHANGED) {
        uint64_t until = answer->response.revision;
        answer = ask(make_call("lock.get", line));
        if (!answer || answer->response.outcome != OUTCOME_OK) return;
        uint64_t revision = view_number(answer->response.shape, answer->response.result, "revision");
        if (revision != observer->revision && revision <= until)
            sim_fail("lock %c is of revision %llu, and who saw it at %llu was told that it is unchanged",
                     line[5], (unsigned long long)revision, (unsigned long long)observer->revision);
    }
    if (answer && answer->response.outcome == OUTCOME_OK)
        see(observer, answer->response.shape, answer->response.result, answer->response.revision);
}

static void back_up(bool stale)
{
    struct call *call = call_new();
    call->request.operation = operation_backup;
    call->request.stale = stale;
    call->request.args = arena_alloc(&call->arena, 1);
    const struct call *answer = ask(call);
    if (!answer || answer->response.outcome != OUTCOME_OK || !anew.sim->node)
        return; /* the file went with the node */
    struct buffer *backup = &anew.backups[anew.backup_count < BACKUPS ? anew.backup_count : draw(BACKUPS)];
    uint8_t *bytes = malloc(answer->response.file_size);
    sim_current = anew.sim;
    CHECK(disk_read(answer->response.file, 0, bytes, answer->response.file_size) == 0);
    disk_close(answer->response.file);
    sim_current = NULL;
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){
        .kind = NOTICE_BACKUP_SENT, .number = answer->number, .bytes = answer->response.file_size};
    mailbox_notify((struct mailbox *)anew.sim, notice);
    backup->size = 0;
    buffer_add(backup, bytes, answer->response.file_size);
    free(bytes);
    anew.backup_count++;
}

/* --- beginnings --- */

static void close_all(struct datadir *directory, struct datadir_contents *contents)
{
    state_close(contents->state);
    raftlog_close(contents->log);
    datadir_close(directory);
}

static void recover(struct sim_node *sim)
{
    char error[OFFLINE_ERROR] = "";
    struct arena arena = {0};
    struct datadir_settings settings = {.name = sim->name};
    struct datadir_contents contents;
    struct survivor_result told;
    struct datadir *directory = datadir_take(sim->data_dir, error, sizeof error);
    CHECK(datadir_node(directory, error, sizeof error));
    if (!datadir_open(directory, &settings, &arena, &contents, error, sizeof error) ||
        !survivor_recover(directory, &contents, 0, wallclock_ms(), &told, error))
        sim_fail("%s cannot be recovered: %s", sim->name, error);
    close_all(directory, &contents);
    arena_free(&arena);
    mark(MARK_RECOVERED);
}

static bool take_chunk(void *context, uint64_t number, struct slice chunk)
{
    enum intake_result result = snapshot_intake_chunk(context, number, chunk);
    return result == INTAKE_MORE || result == INTAKE_WHOLE;
}

static void empty_disk(struct sim_node *sim)
{
    disk_wipe(sim);
    store_wipe(sim);
    sim->id = 0;
    sim->state_damaged = false;
}

static void restore(struct sim_node *sim)
{
    char error[OFFLINE_ERROR] = "";
    struct arena arena = {0};
    empty_disk(sim);
    struct datadir *directory = datadir_take(sim->data_dir, error, sizeof error);
    struct raft_member self = {.node = datadir_node(directory, error, sizeof error),
                               .membership = RAFT_VOTER};
    struct datadir_settings settings = {.name = sim->name};
    struct datadir_contents contents;
    CHECK(datadir_open(directory, &settings, &arena, &contents, error, sizeof error));
    struct snapshot_intake *intake = snapshot_intake_begin(directory, error, sizeof error);
    struct backup_reader *reader = backup_reader_new(take_chunk, intake);
    if (!backup_read(reader, buffer_slice(anew.restoring)) || !backup_read_finish(reader))
        sim_fail("a backup %s", backup_fault(reader));
    if (!force_new_cluster(snapshot_intake_state(intake), &contents, contents.found.identity.cluster, &self,
                           wallclock_ms(), error, sizeof error))
        sim_fail("a backup cannot be restored: %s", error);
    snapshot_intake_end(intake);
    backup_reader_free(reader);
    close_all(directory, &contents);
    arena_free(&arena);
    mark(MARK_RESTORED_BACKUP);
}

/* One that has just entered has nothing yet, and is refused. */
static bool has_log(const struct sim_node *sim)
{
    if (!sim->seen_applied) return false;
    for (size_t i = 0; i < FILES_MAX; i++)
        if (sim->files[i].linked && strstr(sim->files[i].path, ".log")) return true;
    return false;
}

static struct sim_node *find_survivor(void)
{
    struct sim_node *survivors[NODES_MAX];
    size_t count = 0;
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].id && !nodes[n].rotten && !nodes[n].went_back && has_log(&nodes[n]))
            survivors[count++] = &nodes[n];
    return count ? survivors[draw(count)] : NULL;
}

/* Who follows the locks knows them as they were last. */
static void observe_last(void)
{
    for (size_t i = 0; i < FOLLOWED; i++) {
        const char line[] = {'n', 'a', 'm', 'e', '=', (char)('a' + i), 0};
        struct call *look = make_call("lock.get", line);
        struct apply apply;
        apply_begin(&apply, judge_rows(), &look->arena, judge_last(), 0, 0);
        coord_query(&apply, look->request.operation, look->request.args);
        see(&anew.observers[i], apply.answers.first->shape, apply.answers.first->data, judge_last());
        call_free(look);
    }
}

/* What the state says with which it begins. */
static void look_at_state(struct sim_node *sim)
{
    struct node *node = sim->node;
    struct lease_row lease;
    struct arena arena = {0};
    for (uint64_t last = 0; lease_next(node->rows, &arena, last, &lease); last = lease.id)
        if (lease.dormant_ms
                ? lease_dormant_over_ms(node->rows, &lease) < lease_stored_time_ms(node->rows) + lease.ttl_ms
                : lease.left_ms != 0)
            sim_fail("lease L%llx begins anew with %llu ms, and may have been renewed since",
                     (unsigned long long)lease.id, (unsigned long long)lease.left_ms);
    arena_free(&arena);
    for (size_t i = 0; i < HOLDERS && i < anew.holder_count; i++) {
        struct holder *holder = &anew.holders[i];
        char line[LEDGER_NAME + 40];
        snprintf(line, sizeof line, "name=%s token=%llu", holder->lock, (unsigned long long)holder->token);
        struct call *check = make_call("lock.check", line);
        struct apply apply;
        apply_begin(&apply, node->rows, &check->arena, node->apply.index, node->apply.term, 0);
        coord_query(&apply, check->request.operation, check->request.args);
        holder->holds = apply.answers.first->outcome == OUTCOME_OK;
        call_free(check);
    }
}

static bool begin(void)
{
    bool is_empty = draw(8) == 0, restores = !is_empty && anew.backup_count && draw(2);
    struct sim_node *sim = is_empty || restores ? &nodes[1 + draw(world.node_count)] : find_survivor();
    if (!sim) return false;
    if (anew.sim && anew.sim->node) die(anew.sim);
    anew.sim = sim;
    anew.before = anew.now;
    anew.restoring = &anew.backups[draw(anew.backup_count < BACKUPS ? anew.backup_count : BACKUPS)];
    /* A process is started. That takes at least a millisecond also on a slow clock. */
    do world.now_ms += 2 + draw(draw(2) ? 10 : 5000);
    while (!live(sim, is_empty ? empty_disk : restores ? restore : recover));
    sim_trace("-- a new cluster of %s, %s", sim->name,
              is_empty   ? "empty"
              : restores ? "restored"
                         : "recovered");
    while (!sim->node) live(sim, open_node);
    if (is_empty) {
        mark(MARK_RECREATED_EMPTY);
    } else {
        if (level_of(sim->node->rows) < LEVEL_FLOOR && judge_first() == 0)
            mark(restores ? MARK_OLD_BACKUP_RESTORED : MARK_OLD_DISK_RECOVERED);
        judge_new("history from", events_floor(sim->node->rows), anew.before.revision);
    }
    look_at_state(sim);
    return true;
}

/* --- a life --- */

static void remember_all(void)
{
    struct key tasks = key_of(KEY_TASK_ID);
    anew.now = (struct given){judge_last(), rows_number(judge_rows(), key_slice(&tasks))};
    for (const struct grant *grant = ledger_held(); grant; grant = grant->next_held)
        if (strncmp(grant->thing->path, "/locks/", 7) == 0)
            remember(grant->thing->path + 7, grant->token, true);
    observe_last();
}

/* A survivor of an old release has no quorum to raise its level, but still serves a stale backup. */
static void rescue_old_data(void)
{
    if (level_of(judge_rows()) >= LEVEL_FLOOR || !(anew.sim = find_survivor())) return;
    anew.has_peers = true;
    back_up(true);
    anew.has_peers = false;
    if (anew.sim->node) die(anew.sim);
}

/* A new cluster needs a clock that is not behind the one with which the cluster before it began. */
static void set_clocks(void)
{
    uint64_t ahead_ms = 0;
    while (first_index_at(SIM_EPOCH_MS + ahead_ms + world.now_ms) <= judge_last()) ahead_ms += 1000;
    for (size_t n = 1; n <= world.node_count; n++) nodes[n].wall_ms = ahead_ms;
}

static void live_anew(void)
{
    remember_all();
    for (size_t n = 1; n <= world.node_count; n++) {
        if (nodes[n].node) sim_died(&nodes[n], DEATH_CRASH);
        nodes[n].full_until_ms = nodes[n].foreign_until_ms = nodes[n].paused_until_ms = 0;
    }
    world.faults = (struct faults){.crash = (unsigned)draw(60)};
    set_clocks();
    rescue_old_data();
    for (int i = 0; i < BEGINNINGS && begin(); i++) {
        for (uint64_t left = draw(STEPS); left > 0; left--) {
            uint64_t dice = draw(13);
            if (dice < 4) acquire();
            if (dice >= 4 && dice < 8) act_as_holder();
            if (dice == 8) enqueue();
            if (dice == 9) back_up(false);
            if (dice > 9) observe();
            world.now_ms += draw(100);
        }
    }
}

bool anew_lived(void)
{
    int status = 1;
    if ((world.seed * 0x9e3779b97f4a7c15u >> 50) % 4) return false;
    fflush(stdout);
    pid_t child = fork();
    if (child) {
        waitpid(child, &status, 0);
        if (status) quick_exit(1);
        return false;
    }
    memset(marks, 0, sizeof marks);
    memset(world.counts, 0, sizeof world.counts);
    live_anew();
    return true;
}
