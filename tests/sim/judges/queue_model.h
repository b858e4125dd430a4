/* What the judge knows of each task, from answers and events in the order of the log: never from rows. */
#ifndef COORDD_TESTS_SIM_JUDGES_QUEUE_MODEL_H
#define COORDD_TESTS_SIM_JUDGES_QUEUE_MODEL_H

#include "coord/primitive/queue/contract/queue_events.h"
#include "coord/primitive/queue/contract/queue_settings.h"
#include "tests/sim/sim.h"

enum { MODEL_NAME = 24, MODEL_AFTER = 8 };

struct model_queue {
    struct model_queue *next;
    char name[MODEL_NAME];
    struct queue_config config; /* as shown */
    bool paused;                /* after the entry before */
    struct model_lost {
        uint64_t id;         /* the first that was lost since one was done; 0: none */
        bool others;         /* and others */
        uint64_t done_index; /* when one was done, last */
    } lost[CLIENTS_MAX + 1]; /* at all; by each worker */
    uint64_t deleted_index;  /* the last entry that forced its deletion */
    bool exact;              /* its limits hold for all tasks that it has */
    bool steady;             /* its limits have been these as long as any of its tasks was alive */
};

/* A task group that has had settings. `sim --tasks` checks its limits, and this model only its pause. */
struct model_group {
    struct model_group *next;
    const struct model_queue *queue;
    char name[MODEL_NAME];
    bool paused;
    bool is_limited; /* by its settings or by those of its queue */
};

struct model_task {
    struct model_task *next; /* all, newest first */
    uint64_t id;
    struct model_queue *queue;
    char group[MODEL_NAME], key[MODEL_NAME];
    uint64_t state, changed_index, changed_ms; /* state 0: forgotten */
    uint64_t last_state;                       /* before it was forgotten */
    bool doomed;   /* A parent failed while it was blocked, which must cancel it. */
    bool was_over; /* once */
    bool replaced; /* its limits may have been lowered behind its attempts */
    uint64_t made_index;
    uint64_t replaced_index;     /* From level 11, the last entry that may have replaced it. */
    bool scheduled;              /* a schedule made it */
    bool is_copy;                /* It is the dead-letter copy of another task. */
    struct model_task *original; /* Of a copy. */
    uint64_t copy_done_index;    /* From level 11, the entry that completed its copy. */
    bool forced;                 /* Its latest redrive may ignore its deadline and deleted parents. */
    bool may_be_held_forever;    /* It is from level 1, which held tasks for parents that cannot return. */
    uint64_t left_index, left_lease; /* its last claim was over then; on what it hung */
    uint64_t left_token, left_state; /* its token; what it became */
    bool lanes_passed;        /* Its last claim reached no worker, so it need not wait for its lanes again. */
    uint64_t left_offered;    /* as `offered`, of that claim */
    uint64_t left_claimed_ms; /* since when it was claimed: the same entry may have given it to another */
    bool shown;               /* its settings are known */
    uint64_t not_before_ms;   /* a time of day */
    uint64_t starts_ms;       /* the same in the time of entries, when it was looked at */
    uint64_t deadline_ms, timeout_ms, expires_ms;
    uint64_t after[MODEL_AFTER], after_count, on_dep_fail;
    uint64_t max_losses;
    uint64_t max_attempts, most;       /* most: times it may be handed out, as of the last time; 0: any */
    uint64_t token, lease, claimed_ms; /* of the present claim, or the last */
    uint64_t claims, releases;         /* since it was made or redriven */
    uint64_t lost_index;               /* its last loss, by an expiry or a timeout */
    uint64_t cancel_ms;                /* taken away then; 0: not */
    uint64_t asked_index;              /* it was asked to stop then */
    uint64_t ended_index;              /* an answer of that entry says that its claim is over */
    uint64_t told_index;               /* an answer of that entry hands it out */
    uint64_t offered;                  /* entry of the claim it was offered to, and which has not taken it */
    size_t worker;                     /* position in the queue's `lost` of who has it, or had it last */
};

const struct operation *model_operation(const struct command *command); /* within a guard */
const void *model_args(const struct command *command);
struct model_task *model_find(uint64_t id);
struct model_task *model_all(void);
struct model_queue *model_queue(const char *name);
struct model_queue *model_queues(void);
/* Returns NULL if the task's group has never had settings. */
const struct model_group *model_group_of(const struct model_task *task);
bool model_live(const struct model_task *task);
/* Whether the task or its claim has ended by the time of this entry, whether or not an event has reported it. */
bool model_is_overdue(const struct apply *apply, const struct model_task *task);
/* A change that was told: judged by what the task was. */
void model_event(const struct apply *apply, const struct command *command, const struct event *event);
void model_look(struct model_task *task);        /* its times, as shown */
void model_not_claimed(struct model_task *task); /* nobody was told of its claim that is over */
void model_refresh_all(void);
/* judge_schedule.c */
void judge_schedule_event(const struct apply *apply, const struct event *event);

#endif
