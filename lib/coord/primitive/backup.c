/* Declares the operation backup.get, whose code is 67. */
#include "coord/primitive/backup.h"

static const struct field args_fields[] = {
    FIELD(1, BOOL, backup_args, confirm, "confirm", .level = 7,
          .about = "Count the backup as taken only when the client confirms it with backup.report. Otherwise "
                   "it counts once it has been sent."),
};
static const struct record args_record = RECORD("backup_args", backup_args, args_fields);

struct backup {
    struct slice value;
};
static const struct field backup_fields[] = {
    FIELD(1, BYTES, backup, value, "value", .about = "Contents of the backup file."),
};
static const struct record backup_record = RECORD("backup", backup, backup_fields);

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_GET };

static const struct operation operations[] = {
    [OP_GET] = {.code = 67,
                .name = "backup.get",
                .may = MAY_OPERATE,
                .on = "/cluster",
                .method = "GET",
                .path = "/v1/snapshot",
                .kind = OPERATION_QUERY,
                .flags = OPERATION_RAW,
                .args = &args_record,
                .result = &backup_record,
                .type = "application/octet-stream",
                .about = "Downloads a backup of all data in the cluster.",
                .description =
                    "The backup contains every write that was acknowledged before the request, and `coordd "
                    "restore` reads it. The node first writes it to its own disk, and aborts the download if "
                    "that disk fills up, so check `Content-Length`. A node without space streams the backup "
                    "instead, and aborts if the client stops reading for a minute. Prefer `coordd "
                    "backup`, which also verifies the file. The permission `operate` on `/cluster/backup` is "
                    "sufficient.",
                .outcomes = "ok"},
};
const struct operation *const operation_backup = &operations[OP_GET];

const struct primitive backup_primitive = {.name = "backup", .operations = operations, .operation_count = 1};
