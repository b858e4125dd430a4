/* The memory of the responses that have not been sent yet. mailbox.h declares how calls are counted. */
#ifndef COORDD_API_CALL_ANSWERS_H
#define COORDD_API_CALL_ANSWERS_H

#include <stddef.h>

size_t response_backlog_bytes(void);

#endif
