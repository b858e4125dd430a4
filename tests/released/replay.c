/* Applies entries that another version has recorded (tests/unit/engine/entries_kept.h), and must have the same rows
 * after each one that has a digest. It compiles with today's sources and with those of every release.
 *
 *   replay FILE kinds     also prints "LIFE KIND" for each kind of row that a life has stored.
 *   replay FILE digests   also prints "digest DIGEST LEVEL" after each entry. */
#include <stdint.h>

static uint64_t kept_bytes;
#define EVENT_BYTES_KEPT kept_bytes
#include "coord/event.c" // NOLINT(bugprone-suspicious-include): it has that number

#include "base/check.h"
#include "coord/coord.h"
#include "tests/support/rows_memory.h"

#if __has_include("coord/level.h")
#include "coord/level.h"
#else /* the first release */
static void level_begin(struct rows *rows, uint64_t level)
{
    (void)rows;
    CHECK(level == 1);
}

static uint64_t level_of(struct rows *rows)
{
    (void)rows;
    return 1;
}
#endif

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { INDEX, TERM, TIME, DIGEST, SIZE, HEAD };

static const char *mode;
static bool has_budget;       /* The next entry is bulky (entries_kept.h). */
static uint64_t moved_before; /* With which it begins. */

static const char *apply_one(struct rows *rows, struct arena *arena, const uint64_t *head,
                             struct slice payload)
{
    struct apply apply;
    struct command command;
    arena_reset(arena);
    apply_begin(&apply, rows, arena, head[INDEX], head[TERM], head[TIME]);
    if (!command_decode(payload, arena, &command)) return "a command that it does not know";
#if COORDD_LEVEL >= 6
    if (has_budget) apply.bytes_moved = moved_before;
#endif
    coord_apply(&apply, &command);
    uint64_t digest = rows_digest(rows);
#if COORDD_LEVEL >= 6 /* The count decides where large entries stop, so it must not change either. */
    if (apply.level >= 6) digest += apply.bytes_moved;
    if (has_budget) digest += apply.budget_spent;
#endif
    has_budget = false;
    if (strcmp(mode, "digests") == 0)
        printf("digest %llu %llu\n", (unsigned long long)digest, (unsigned long long)level_of(rows));
    return !head[DIGEST] || digest == head[DIGEST] ? NULL : command.operation->name;
}

static void print_new_kinds(struct rows *rows, uint64_t life)
{
    static uint64_t last_life[UINT8_MAX + 1];
    struct slice key, value;
    for (uint8_t kind = UINT8_MAX; kind; kind--) {
        if (last_life[kind] == life || !rows_seek(rows, slice_of(&kind, 1), &key, &value)) continue;
        last_life[kind] = life;
        printf("%llu %u\n", (unsigned long long)life, kind);
    }
}

int main(int argc, char **argv)
{
    FILE *file = argc > 1 ? fopen(argv[1], "rb") : NULL;
    struct rows *rows = NULL;
    struct arena arena = {0};
    uint64_t head[HEAD], lives = 0, entries = 0, differ = 0;
    const char *wrong = NULL;
    CHECK(file);
    mode = argc > 2 ? argv[2] : "";
    setvbuf(stdout, NULL, _IOLBF, 0); /* An entry may abort the process. */
    while (fread(head, sizeof head, 1, file) == 1) {
        struct buffer payload = {0};
        for (uint64_t i = 0; i < head[SIZE]; i++) buffer_add_byte(&payload, (uint8_t)fgetc(file));
        if (!head[INDEX]) {
            if (rows) rows_memory_free(rows);
            rows = rows_memory_new();
            level_begin(rows, head[TERM]);
            kept_bytes = head[TIME];
            wrong = NULL;
            lives++;
        } else if (!head[TERM] && !head[SIZE]) {
            has_budget = !wrong;
            moved_before = head[TIME];
        } else if (!head[TERM]) { /* A number that a restore has stored, outside the log. */
            rows_set_number(rows, buffer_slice(&payload), head[TIME]);
            if (strcmp(mode, "digests") == 0) printf("digest 0 %llu\n", (unsigned long long)level_of(rows));
        } else if (!wrong) {
            entries++;
            wrong = apply_one(rows, &arena, head, buffer_slice(&payload));
            differ += wrong != NULL;
            if (strcmp(mode, "kinds") == 0) print_new_kinds(rows, lives);
            if (wrong)
                printf("life %llu, entry %llu: %s\n", (unsigned long long)lives,
                       (unsigned long long)head[INDEX], wrong);
        }
        buffer_free(&payload);
    }
    printf("%llu lives, %llu entries, %llu differ\n", (unsigned long long)lives, (unsigned long long)entries,
           (unsigned long long)differ);
    if (rows) rows_memory_free(rows);
    arena_free(&arena);
    fclose(file);
    return differ || !entries;
}
