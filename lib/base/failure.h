/* For functions that return false and describe the cause in a buffer of their caller. */
#ifndef COORDD_BASE_FAILURE_H
#define COORDD_BASE_FAILURE_H

#include <stdbool.h>
#include <stdio.h>

/* Formats the message like snprintf, and evaluates to false. */
#define FAILURE(error, size, ...) (snprintf(error, size, __VA_ARGS__), false)

#endif
