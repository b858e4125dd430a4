/* Suggests a setting in place of an unknown name. */
#ifndef COORDD_CONFIG_HINT_H
#define COORDD_CONFIG_HINT_H

/* Returns `text`, which it sets to " (did you mean data-dir?)" or to "". `name` may be followed by =VALUE. */
const char *config_hint(const char *name, char text[64]);

#endif
