/* Recognizes the upload of an empty file, which would reset an object's settings or create an empty task. */
#ifndef COORDD_API_CALL_EMPTY_BODY_H
#define COORDD_API_CALL_EMPTY_BODY_H

#include "api/call/argument.h"
#include "api/call/mailbox.h"

/* Adds a doubt if the request is a PUT without settings, unless `body` is an object such as {} that asks for the
 * defaults. `body` is the operation's object if it is part of a transaction or a batch. */
void empty_put_check(const struct operation *operation, struct argument *argument, struct slice body);

/* Adds a doubt if an enqueue has an empty body and neither a payload nor a key. */
void empty_task_check(const struct operation *operation, struct argument *argument, struct slice body);

/* A library may batch a PUT with an empty body as an item without `value`, so that only gets a warning. */
void empty_value_accept(const struct operation *operation, struct argument *argument, struct slice item);

/* A process that has crashed may join without details, so that only gets a warning. */
void empty_join_warn(struct call *call, const struct argument *argument);
/* Returns the warning for the response to a call. It omits that of empty_join_warn unless a member has lost its details. */
struct slice call_warning(const struct call *call);

#endif
