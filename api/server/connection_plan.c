/* See connection_plan.h. */
#include "api/server/connection_plan.h"

#include "api/api.h"
#include "base/min_max.h"

enum {
    DEFAULT_MAX = 1000000,
    BYTES_PER_REGULAR = 12 * 1024,
    BYTES_PER_SPARE = 8 * 28 * 1024,  /* With TLS, the spares add an eighth to the memory for connections. */
    FILES_RESERVED = 64 + SPARES_MIN, /* The event loop would spin if accept() found no descriptor. */
    FILES_LEFT = 512 /* What no setting has asked for leaves this many more to the rest of the process. */
};

static size_t minus(size_t amount, size_t taken)
{
    return amount > taken ? amount - taken : 0;
}

/* The clients of a failed node arrive together, and their waits look like renewals until a request has been read.
 * The spares must hold that crowd during its handshakes. */
struct connection_plan connection_plan(size_t setting, size_t bytes, size_t files)
{
    size_t usable = larger(minus(files, FILES_RESERVED), files / 2), optional = minus(usable, FILES_LEFT);
    size_t fitting = lesser(lesser(bytes / BYTES_PER_REGULAR, DEFAULT_MAX), optional / 5 * 4);
    struct connection_plan plan;
    plan.regular = lesser(setting ? setting : larger(fitting, API_CONNECTIONS_DEFAULT_MIN), usable);
    plan.margin = lesser(plan.regular / 8, usable - plan.regular);
    size_t wanted = minus(lesser(4 * plan.regular, bytes / BYTES_PER_SPARE), SPARES_MIN);
    size_t more = lesser(wanted, minus(optional, plan.regular + plan.margin));
    plan.spares = SPARES_MIN + more;
    plan.files = lesser(files, plan.regular + plan.margin + more + FILES_RESERVED + FILES_LEFT);
    return plan;
}
