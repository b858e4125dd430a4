/* Gives each operation that clients can request its row in the metrics. */
#include "api/metrics/metrics.h"

#include "base/check.h"
#include "coord/primitive/backup.h"
#include "coord/grant/wait_abort.h"

#include <pthread.h>

enum { ROWS_MAX = 1024 };

static struct {
    size_t count;
    const struct operation *operations[ROWS_MAX];
    uint16_t by_code[UINT16_MAX + 1];
    const char *_Atomic methods[METRICS_METHODS];
} rows;

static void add_row(const struct operation *operation)
{
    if (rows.operations[rows.by_code[operation->code]] == operation) return;
    CHECK(rows.count < ROWS_MAX);
    rows.by_code[operation->code] = (uint16_t)rows.count;
    rows.operations[rows.count++] = operation;
}

static bool is_requested(const struct operation *operation)
{
    return operation->path || (operation->may && operation != operation_wait_abort);
}

static void add_rows(void)
{
    for (const struct primitive *const *each = primitives; *each; each++)
        for (size_t i = 0; i < (*each)->operation_count; i++)
            if (is_requested(&(*each)->operations[i])) add_row(&(*each)->operations[i]);
    add_row(operation_backup);
    for (size_t i = 0; i < rows.count; i++)
        if (rows.operations[i]->array) add_row(operation_by_name(slice_text(rows.operations[i]->array)));
}

size_t metrics_operation_count(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, add_rows);
    return rows.count;
}

struct operation_metrics *metrics_of(struct metrics *metrics, const struct operation *operation)
{
    size_t row = operation ? rows.by_code[operation->code] : 0;
    if (rows.operations[row] == operation) return &metrics->operations[row];
    /* A cancellation is a message of the protocol rather than a request for an operation. */
    bool page = operation == METRICS_PAGES || operation == &operation_traffic_read ||
                operation == operation_wait_abort;
    return &metrics->operations[page ? rows.count : rows.count + 1];
}

void metrics_request(struct metrics *metrics, const struct operation *requested, enum outcome outcome,
                     uint64_t duration_ns)
{
    metrics_count(metrics_of(metrics, requested), outcome, duration_ns);
}

struct operation_metrics *metrics_of_method(struct metrics *metrics, size_t method, const char *name)
{
    if (!rows.methods[method]) rows.methods[method] = name;
    return &metrics->operations[metrics->operation_count + method];
}

const char *metrics_row_name(size_t row)
{
    if (row < rows.count) return rows.operations[row]->name;
    if (row >= rows.count + 2) return rows.methods[row - rows.count - 2];
    return row == rows.count ? "page" : "none";
}
