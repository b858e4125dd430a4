/* The forms in which other rows and responses refer to a task or to work: tags, ID strings and paths. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TAGS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TAGS_H

#include "coord/primitive/queue/queue.h"

struct slice task_tag(struct apply *apply, uint64_t id); /* Returns 8 bytes in the arena. */
struct slice task_id_text(struct apply *apply, uint64_t id);
uint64_t task_id_of(struct slice text);                    /* Returns 0 if the string is not a task ID. */
int task_ids_compare(const void *left, const void *right); /* Orders an array of uint64_t for qsort. */
/* Splits the origin of a dead letter, such as "mail/17", and returns the ID. */
uint64_t task_origin_parse(struct slice origin, struct slice *source);
struct slice task_path(struct apply *apply, const struct task *task);
/* Splits the path of a task, and returns the name of its queue. */
struct slice task_path_parse(struct slice path, struct slice *id);
struct slice task_group_path(struct arena *arena, struct slice queue, struct slice group);
/* Returns the tag of a timer or of deferred work, in the arena. */
struct slice queue_work_tag(struct apply *apply, enum queue_work work, struct slice rest);

#endif
