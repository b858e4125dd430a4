#include "coordd/offline/discarded.h"

#include "base/base64.h"
#include "base/failure.h"
#include "coord/coord.h"
#include "coord/txn/txn.h"
#include "storage/disk.h"

#include <errno.h>
#include <unistd.h>

static void describe(const struct raft_entry *entry, struct arena *arena, struct buffer *line)
{
    static const char *const kinds[] = {
        [RAFT_COMMAND] = "command", [RAFT_NOOP] = "noop", [RAFT_CONFIG] = "members"};
    struct command command;
    buffer_printf(line, "{\"format\":1,\"index\":%llu,\"term\":%llu,\"kind\":\"%s\"",
                  (unsigned long long)entry->index, (unsigned long long)entry->term, kinds[entry->kind]);
    if (entry->kind == RAFT_COMMAND && command_decode(entry->payload, arena, &command)) {
        const struct operation_item *inner = command.operation == operation_guarded
                                                 ? operation_part(command.operation, command.args, 0)
                                                 : NULL;
        buffer_printf(line, ",\"operation\":\"%s\"", (inner ? inner->operation : command.operation)->name);
    }
    buffer_add_text(line, ",\"payload_base64\":\"");
    base64_encode(entry->payload, line);
    buffer_add_text(line, "\"}\n");
}

/* Returns 0 or an errno. */
static int write_entries(FILE *file, struct raftlog *log, uint64_t first)
{
    struct arena arena = {0};
    struct buffer line = {0};
    struct raft_entry entry;
    int failure = 0;
    for (uint64_t index = first; !failure && raftlog_read(log, index, &arena, &entry) == 0; index++) {
        line.size = 0;
        describe(&entry, &arena, &line);
        if (fwrite(line.data, 1, line.size, file) != line.size) failure = errno;
        arena_reset(&arena);
    }
    if (!failure && (fflush(file) || fsync(fileno(file)))) failure = errno;
    buffer_free(&line);
    arena_free(&arena);
    return failure;
}

bool discarded_save(const char *data_dir, const char *path, struct raftlog *log, uint64_t first,
                    char error[OFFLINE_ERROR])
{
    unlink(path); /* An interrupted recovery may have left it. */
    FILE *file = fopen(path, "wxe");
    int failure = file ? write_entries(file, log, first) : errno;
    if (file && fclose(file) && !failure) failure = errno;
    if (!failure) failure = -disk_sync_directory(data_dir);
    if (!failure) return true;
    unlink(path);
    return FAILURE(error, OFFLINE_ERROR, "cannot write %s: %s; nothing was changed", path, strerror(failure));
}
