/* Recognizes the upload of an empty file, which would reset an object's settings or create an empty task. */
#ifndef COORDD_API_CALL_EMPTY_BODY_H
#define COORDD_API_CALL_EMPTY_BODY_H

#include "api/call/argument.h"
#include "api/call/mailbox.h"

/* Adds a doubt if an enqueue has an empty body and no FIELD_CONTENT. It also does for a PUT without settings, unless
 * `body` is an object such as {} that asks for the defaults. In a transaction or a batch, `body` is the operation's object. */
void empty_body_check(const struct operation *operation, struct argument *argument, struct slice body);
/* Replaces that check with a warning, for a library's call that has no body. */
void empty_body_warn(struct call *call, const struct argument *argument);

/* For an item of a batch that has its own idempotency key. The libraries batch a PUT with an empty body as such an item
 * without `value`, so that only gets a warning. */
void empty_value_accept(const struct operation *operation, struct argument *argument, struct slice item);

/* A process that has crashed may join without details, so that only gets a warning. */
void empty_join_warn(struct call *call, const struct argument *argument);
/* Returns the warning for the response to a call. It omits those of this file if the call has not had that effect. */
struct slice call_warning(const struct call *call);

#endif
