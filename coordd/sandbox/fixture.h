/* Ties a sandbox to the test run whose fixture has started it, because a killed run cannot clean up.
 *
 * Such a fixture sets COORDD_SANDBOX_FIXTURE, holds a pipe to standard input, and dedicates $TMPDIR to the sandbox. */
#ifndef COORDD_SANDBOX_FIXTURE_H
#define COORDD_SANDBOX_FIXTURE_H

#include <stdbool.h>

/* Call this before the COORDD_* variables are removed. */
void fixture_detect(void);
bool fixture_has_ended(void);
/* Deletes the directory of a fixture that has ended, if it is empty. */
void fixture_clean_up(void);

#endif
