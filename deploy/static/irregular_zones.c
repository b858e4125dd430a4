/* Adds the time zones that the built-in table cannot represent, so that the static program needs no tzdata. */
#include "api/embedded.h"
#include "coord/calendar/tzif.h"
#include "coordd/process/clock.h"
#include "coordd/process/zones.h"

#include <strings.h>

extern const struct embedded_file irregular_zone_files[];

static const struct zone_source *machine;

static enum zone_known find(struct slice name, struct arena *arena, struct slice *stored)
{
    enum zone_known known = machine->find(name, arena, stored);
    if (known == ZONE_KNOWN) return known;
    for (const struct embedded_file *file = irregular_zone_files; file->name; file++) {
        struct slice own = slice_text(file->name), content = slice_of(file->bytes, file->size);
        if (own.size != name.size || strncasecmp(file->name, (const char *)name.data, name.size) != 0)
            continue;
        if (tzif_read(content, own, (int64_t)(wallclock_ms() / 1000), arena, stored)) return ZONE_KNOWN;
    }
    return known;
}

__typeof__(zones_open) __real_zones_open, __wrap_zones_open;
void __wrap_zones_open(void)
{
    static struct zone_source extended;
    __real_zones_open();
    machine = zone_source;
    extended = (struct zone_source){find, machine->version};
    zone_source = &extended;
}
