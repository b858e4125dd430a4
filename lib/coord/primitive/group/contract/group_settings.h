/* A group's settings (struct group_config): their limits and defaults, and the arguments that set them. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_SETTINGS_H
#define COORDD_COORD_PRIMITIVE_GROUP_SETTINGS_H

#include "coord/primitive/group/group.h"

#define GROUP_NAME_FIELD(structure)                                                                          \
    FIELD(1, NAME, structure, group, "group", .flags = FIELD_REQUIRED, .max = 255,                           \
          .about = "Name of the group.")

struct group_put_args {
    struct slice group;
    struct group_config config;
    uint64_t if_match, given;
};
extern const struct record group_config_record;
extern const struct group_config group_config_default;
extern const struct record group_put_record;
extern const struct record group_patch_record;

#endif
