/* Processes: clients that ask for anything that the tables of operations have (generator.c), over several
 * connections at a time, with leases of their own that one thread renews whatever becomes of the others'
 * requests. An answer that is lost is asked for again elsewhere, mostly under the same Idempotency-Key;
 * sometimes a request goes out twice at once, or once more when all has long been forgotten. Some die, and
 * others take their place, who know nothing. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coord/txn/txn.h"
#include "tests/sim/judges/believers.h"

#include <stdio.h>

enum { PROCESSES = 3, THREADS = 3, OLD = 3, FIRST_NAME = 16 };

struct thread {
    struct connection connection;
    struct process *process;
    uint64_t next_ms;
    struct call *again; /* to be asked once more; NULL: nothing */
};

struct process {
    unsigned who;
    struct thread threads[THREADS];
    struct memory memory;
    uint64_t renew_ms; /* the first thread renews the leases then */
    uint64_t dies_ms;
    struct call *old[OLD]; /* requests under a key that were answered */
    unsigned keys;         /* that it has used */
};

static struct process processes[PROCESSES];
static size_t process_count;

unsigned new_name(void)
{
    static unsigned names = FIRST_NAME;
    return names++;
}

/* --- begin and end --- */

static void be_born(struct process *process, uint64_t from_ms)
{
    process->who = new_name();
    process->memory.count = 0;
    process->keys = 0;
    process->renew_ms = UINT64_MAX;
    process->dies_ms = draw(2) ? from_ms + 2000 + draw(30000) : UINT64_MAX;
    for (size_t i = 0; i < LEASES_KEPT; i++) process->memory.leases[i] = 0;
    for (size_t i = 0; i < THREADS; i++) {
        process->threads[i].connection.who = process->who;
        process->threads[i].next_ms = from_ms + draw(1500);
    }
}

static void forget(struct call **call)
{
    if (*call) call_free(*call);
    *call = NULL;
}

static void die(struct process *process)
{
    enum parting how = draw(3) ? PARTING_CLOSED : PARTING_SILENT;
    sim_trace("c%u dies", process->who);
    for (size_t i = 0; i < THREADS; i++) {
        connection_part(&process->threads[i].connection, how);
        forget(&process->threads[i].again);
    }
    for (size_t i = 0; i < OLD; i++) forget(&process->old[i]);
    believers_died(process->who);
    be_born(process, world.now_ms + draw(3000));
}

/* --- leases --- */

static void keep_lease(struct process *process, uint64_t lease, uint64_t ttl_ms)
{
    size_t which = draw(LEASES_KEPT);
    process->memory.leases[which] = lease;
    if (world.now_ms + ttl_ms / 3 < process->renew_ms) process->renew_ms = world.now_ms + ttl_ms / 3;
}

static void drop_lease(struct process *process, uint64_t lease)
{
    for (size_t i = 0; i < LEASES_KEPT; i++)
        if (process->memory.leases[i] == lease) process->memory.leases[i] = 0;
}

static struct call *renew(struct process *process)
{
    char line[80] = "ids=";
    size_t size = 4;
    for (size_t i = 0; i < LEASES_KEPT; i++)
        if (process->memory.leases[i])
            size += (size_t)snprintf(line + size, sizeof line - size, "%sL%llx", size > 4 ? "," : "",
                                     (unsigned long long)process->memory.leases[i]);
    process->renew_ms = size > 4 ? world.now_ms + 200 + draw(800) : UINT64_MAX;
    return size > 4 ? make_call("lease.renew_many", line) : NULL;
}

static void renewed(struct process *process, const struct call *call)
{
    struct list gone = view_list(call->response.shape, call->response.result, "gone");
    for (size_t i = 0; i < gone.count; i++) drop_lease(process, ((const uint64_t *)gone.items)[i]);
}

/* --- asking --- */

/* A key of its own is made once, however often that is asked for: its version is 1. */
static struct call *put_once(const struct process *process)
{
    char line[60];
    snprintf(line, sizeof line, "key=once-%u-%u value=x", process->who, process->keys);
    return make_call("kv.put", line);
}

static bool is_once(const struct call *call)
{
    if (strcmp(call->request.operation->name, "kv.put") != 0) return false;
    return slice_starts_with(view_text(call->request.operation->args, call->request.args, "key"),
                             SLICE("once-"));
}

static void check_once(const struct call *call)
{
    if (world.faults.wall_jumps) return; /* a leader that has just started goes by its wall clock */
    if (call->response.outcome == OUTCOME_CREATED &&
        view_number(call->response.shape, call->response.result, "version") == 1)
        return;
    sim_fail("%.*s was to be put once",
             SLICE_ARGS(view_text(call->request.operation->args, call->request.args, "key")));
}

/* Mostly one that is current. */
static void choose_fence(const struct memory *memory, struct slice *lock, uint64_t *token)
{
    for (int try = 0; try < 4 && memory_fence(memory, lock, token); try++) {
        char line[60];
        snprintf(line, sizeof line, "name=%.*s token=%llu", SLICE_ARGS(*lock), (unsigned long long)*token);
        struct call *check = make_call("lock.check", line);
        bool current = trial_succeeds(check->request.operation, check->request.args);
        call_free(check);
        if (current) return;
    }
}

/* A command may go under a key, and under a fence: of a lock that it holds, or held. */
static void guard(struct process *process, struct call *call, bool under_key)
{
    char key[40] = "";
    struct slice lock = {0};
    uint64_t token = 0;
    if (call->request.operation->kind != OPERATION_COMMAND) return;
    if (draw(4) == 0) choose_fence(&process->memory, &lock, &token);
    if (under_key) snprintf(key, sizeof key, "k-%u-%u", process->who, process->keys++);
    if (under_key || token) call_guard(call, slice_text(key), lock, token);
}

static bool is_keyed(const struct call *call)
{
    const struct guarded_args *guard = call->request.guard;
    return guard && guard->retry_key.size;
}

static struct call *next_call(struct thread *thread)
{
    struct process *process = thread->process;
    struct call *call = thread->again;
    const struct call *old = process->old[draw(OLD)];
    thread->again = NULL;
    if (call) return call;
    if (thread == process->threads && world.now_ms >= process->renew_ms) return renew(process);
    if (old && draw(30) == 0) return call_again(old);
    bool once = draw(20) == 0;
    call = once ? put_once(process) : generator_call(&process->memory);
    if (call) guard(process, call, once || draw(4) == 0);
    return call;
}

/* The same request on another connection, before this one is answered. */
static void send_twice(struct thread *thread, const struct call *call)
{
    struct thread *other = &thread->process->threads[draw(THREADS)];
    if (other == thread || other->connection.call || other->again) return;
    other->again = call_again(call);
    other->next_ms = world.now_ms + draw(20);
}

/* In the calm there is less to find. */
static uint64_t pause_ms(void)
{
    return draw(world.calm ? 2000 : 500);
}

static void act(struct thread *thread)
{
    struct connection *connection = &thread->connection;
    thread->next_ms = world.now_ms + pause_ms();
    struct call *call = next_call(thread);
    if (!call || !connection_ask(connection, call)) return;
    if (is_keyed(call) && draw(16) == 0) send_twice(thread, call);
    uint64_t hasty = call->request.wait_ms ? 6 : 40;
    if (draw(hasty) == 0) connection->give_up_ms = world.now_ms + draw(call->request.wait_ms + 100);
}

/* --- answers --- */

static void lost(struct connection *connection)
{
    struct thread *thread = connection->owner;
    thread->next_ms = world.now_ms + draw(300);
    if (draw(is_keyed(connection->call) ? 8 : 2)) thread->again = call_again(connection->call);
}

static void learn(struct process *process, const struct call *call)
{
    const char *name = call->request.operation->name;
    memory_learn(&process->memory, call);
    if (call->response.shape && record_number(call->response.shape, call->response.result, "token"))
        mark(MARK_GENERATED_GRANTED);
    if (strcmp(name, "queue.claim") == 0 && call->response.replayed) mark(MARK_CLAIM_REPLAYED);
    if (strcmp(name, "lease.renew_many") == 0) renewed(process, call);
    if (strcmp(name, "lease.create") == 0)
        keep_lease(process, view_number(call->response.shape, call->response.result, "lease"),
                   view_number(call->request.operation->args, call->request.args, "ttl"));
}

static void told(struct connection *connection, const struct call *call)
{
    struct thread *thread = connection->owner;
    struct process *process = thread->process;
    struct call **old = &process->old[draw(OLD)];
    thread->next_ms = world.now_ms + pause_ms();
    bool good = outcome_is_good(call->response.outcome), once = is_once(call);
    if (good && once) check_once(call);
    if (good && !once) learn(process, call);
    if (good && !is_keyed(call) && draw(2)) thread->again = generator_next_page(call);
    if (is_keyed(call) && outcome_facts(call->response.outcome)->retryable) {
        thread->again = call_again(call);
    } else if (is_keyed(call) && draw(3) == 0) {
        forget(old);
        *old = call_again(call);
    }
}

/* --- time --- */

void processes_open(void)
{
    process_count = 1 + draw(PROCESSES);
    for (size_t p = 0; p < process_count; p++) {
        for (size_t i = 0; i < THREADS; i++) {
            struct thread *thread = &processes[p].threads[i];
            *thread = (struct thread){.process = &processes[p]};
            thread->connection = (struct connection){.told = told, .lost = lost, .owner = thread};
            connection_open(&thread->connection);
        }
        be_born(&processes[p], 500);
    }
}

static bool rest(void)
{
    return world.sweeping || clients_stopped();
}

uint64_t processes_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t p = 0; !rest() && p < process_count; p++)
        for (size_t i = 0; i < THREADS; i++) {
            const struct thread *thread = &processes[p].threads[i];
            if (!thread->connection.call && thread->next_ms < next_ms) next_ms = thread->next_ms;
        }
    return next_ms;
}

void processes_step(void)
{
    for (size_t p = 0; !rest() && p < process_count; p++) {
        if (!world.calm && world.now_ms >= processes[p].dies_ms) die(&processes[p]);
        for (size_t i = 0; i < THREADS; i++) {
            struct thread *thread = &processes[p].threads[i];
            if (!thread->connection.call && world.now_ms >= thread->next_ms) act(thread);
        }
    }
}
