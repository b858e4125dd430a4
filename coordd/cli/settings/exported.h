/* The file that `coordd export --settings` prints. */
#ifndef COORDD_CLI_SETTINGS_EXPORTED_H
#define COORDD_CLI_SETTINGS_EXPORTED_H

#include "coordd/cli/settings/objects.h"

/* Appends a file that declares all objects whose names have this prefix, without what has no effect. */
bool exported_write(struct objects *objects, const char *prefix, struct buffer *out);

#endif
