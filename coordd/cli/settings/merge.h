/* The three-way merge of a declaration, the settings that its owner last applied, and the current object. */
#ifndef COORDD_CLI_SETTINGS_MERGE_H
#define COORDD_CLI_SETTINGS_MERGE_H

#include "coordd/cli/settings/declarations.h"

/* Returns a JSON array with the names of the settings that the owner resets once the file omits them. */
struct slice merge_owned_settings(const struct declaration *declaration);
/* Returns the body of a PUT that resets the omitted settings in `owned`, and keeps the other omitted settings. */
struct slice merge_body(enum section section, const struct declaration *declaration, struct slice owned,
                        struct slice view);

#endif
