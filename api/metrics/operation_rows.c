/* Gives each operation that clients can request its row in the metrics. */
#include "api/metrics/metrics.h"

#include "base/check.h"
#include "coord/primitive/backup.h"
#include "coord/wait_abort.h"

#include <pthread.h>

enum { ROWS_MAX = 1024 };

static struct {
    size_t count;
    const struct operation *operations[ROWS_MAX];
    uint16_t by_code[UINT16_MAX + 1];
} rows;

static void add_row(const struct operation *operation)
{
    CHECK(rows.count < ROWS_MAX);
    rows.by_code[operation->code] = (uint16_t)rows.count;
    rows.operations[rows.count++] = operation;
}

static void add_rows(void)
{
    for (const struct primitive *const *each = primitives; *each; each++)
        for (size_t i = 0; i < (*each)->operation_count; i++)
            if ((*each)->operations[i].path) add_row(&(*each)->operations[i]);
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
    bool page = operation == METRICS_PAGES || operation == operation_wait_abort;
    return &metrics->operations[page ? rows.count : rows.count + 1];
}

const char *metrics_row_name(size_t row)
{
    if (row < rows.count) return rows.operations[row]->name;
    return row == rows.count ? "page" : "none";
}
