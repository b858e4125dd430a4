/* See page_file.h. */
#include "storage/pages/page_file.h"

#include "base/damage.h"
#include "base/memory.h"
#include "storage/pages/page_sum.h"
#include "storage/progress.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

enum { OPEN_FILES_MAX = 16 }; /* A node has its state, a compacted copy and a received snapshot. */

static struct page_file *_Atomic open_files[OPEN_FILES_MAX];
static _Thread_local struct page_file *changing;

void page_file_damaged(struct page_file *file, const char *format, ...)
{
    char text[sizeof file->damage];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(file->on_damage ? file->damage : text, sizeof text, format, arguments);
    va_end(arguments);
    if (file->on_damage) longjmp(*file->on_damage, 1);
    damage_found("%s is damaged: %s", file->path, text);
}

/* --- checksums --- */

void page_file_extend(struct page_file *file, uint64_t last)
{
    page_file_expect(file, last / PAGES_PER_BLOCK < PAGE_BLOCKS, "a page number is too high");
    for (size_t count = last / PAGES_PER_BLOCK + 1; count && !file->blocks[count - 1]; count--)
        file->blocks[count - 1] = memory_new(sizeof(struct page_block));
}

void page_remember(struct page_file *file, uint64_t number, const void *bytes)
{
    (void)atomic_load(&file->ended_reads); /* This is a barrier; see page_file.h. */
    file->blocks[number / PAGES_PER_BLOCK]->sums[number % PAGES_PER_BLOCK] = page_sum(bytes, file->page_size);
}

static bool is_intact(const struct page_file *file, uint64_t number, const void *bytes)
{
    if (number < META_PAGES) return memcmp(bytes, &file->metas[number], sizeof(struct meta)) == 0;
    const struct page_block *block =
        number / PAGES_PER_BLOCK < PAGE_BLOCKS ? file->blocks[number / PAGES_PER_BLOCK] : NULL;
    return block && block->sums[number % PAGES_PER_BLOCK] == page_sum(bytes, file->page_size);
}

void page_verify(struct page_file *file, uint64_t number, const void *bytes)
{
    if (!is_intact(file, number, bytes))
        page_file_damaged(file, "page %" PRIu64 " has a wrong checksum", number);
    progress_step(); /* The page may have been read from the disk. */
}

const struct page *page_verified(struct page_file *file, uint64_t number)
{
    page_verify(file, number, page_in_map(file, number));
    return page_in_map(file, number);
}

void page_file_find_tables(struct page_file *file)
{
    static const char *const names[TABLES] = {[TABLE_ROWS] = "rows", "about", "nodes", "pieces"};
    const struct meta *meta = page_file_meta(file);
    page_file_expect(file, meta->main.depth == 1, "its tables are missing");
    const struct page *page = page_verified(file, meta->main.root);
    file->tables[TABLE_FREE] = meta->free;
    file->tables[TABLE_MAIN] = meta->main;
    for (size_t i = 0; i < page_cells(page); i++) {
        const struct cell *cell = page_cell(page, i);
        for (size_t table = TABLE_ROWS; table < TABLES; table++) {
            if (!slice_is(cell_key(cell), names[table])) continue;
            memcpy(&file->tables[table], cell_body(cell), sizeof(struct tree));
            if (table == TABLE_ABOUT) file->about_offset = (uint64_t)(cell_body(cell) - file->map);
        }
    }
    page_verified(file, meta->main.root); /* It must not have changed while it was read. */
}

/* --- reading ahead --- */

void page_prefetch(const struct page_file *file, uint64_t first, uint64_t count)
{
    enum { STEP_BYTES = 128 * 1024 }; /* The kernel limits each request to the device's readahead size. */
    uint64_t pages = file->map_size / file->page_size;
    if (!count || first >= pages || count > pages - first) return;
    uint64_t at = first * file->page_size, end = at + count * file->page_size;
    /* madvise needs the start of a memory page, and a file from another machine can have smaller pages. */
    for (at -= at % (uint64_t)getpagesize(); at < end; at += STEP_BYTES)
        madvise((void *)(file->map + at), end - at < STEP_BYTES ? end - at : STEP_BYTES, MADV_WILLNEED);
}

/* Of a large value, only the first page is read. Appended leaves alternate with the pages of their values, so a request
 * spans small gaps. A leaf whose values are all in such a gap needs no further request. */
void page_prefetch_below(const struct page_file *file, const struct page *page)
{
    enum { GAP_PAGES = 8 };
    uint64_t first = 0, count = 0;
    bool is_branch = page->flags == PAGE_BRANCH;
    for (size_t i = 0; i < page_cells(page); i++) {
        const struct cell *cell = page_cell(page, i);
        if (!is_branch && cell->flags != CELL_OVERFLOW) continue;
        uint64_t number = is_branch ? cell_child(cell) : word_at(cell_body(cell));
        if (!count || number < first + count || number > first + count + GAP_PAGES) {
            page_prefetch(file, first, count);
            first = number;
        }
        count = number + 1 - first;
    }
    bool is_in_gap = first + GAP_PAGES >= page->number && first + count <= page->number + 1 + GAP_PAGES;
    if (is_branch || !is_in_gap) page_prefetch(file, first, count);
}

/* --- crashes --- */

void page_file_set_changing(struct page_file *file)
{
    changing = file;
}

void page_file_diagnose(void)
{
    struct page_file *file = changing;
    changing = NULL;
    for (uint64_t number = META_PAGES; file && number <= page_file_meta(file)->last_page; number++)
        if (*page_use(file, number) >= USE_LIVE) page_verified(file, number);
}

static struct sigaction previous_actions[2];

/* The kernel reports an unreadable sector or a truncated file with SIGBUS. The process does not continue after either
 * signal, so the handler may use functions that are not async-signal-safe. */
static void on_fault(int signal, siginfo_t *info, void *context)
{
    (void)context;
    bool is_fault = info->si_code > 0;
    for (size_t i = 0; is_fault && signal == SIGBUS && i < OPEN_FILES_MAX; i++) {
        struct page_file *file = open_files[i];
        if (file && (uintptr_t)info->si_addr - (uintptr_t)file->map < file->map_size)
            page_file_damaged(file, "it is truncated, or a page cannot be read");
    }
    page_file_diagnose();
    sigaction(signal, &previous_actions[signal == SIGBUS], NULL);
    if (!is_fault) raise(signal); /* A fault repeats by itself. */
}

static void catch_faults(int signal)
{
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO | SA_NODEFER | SA_ONSTACK},
                     old;
    if (!sigaction(signal, &action, &old) && old.sa_sigaction != on_fault)
        previous_actions[signal == SIGBUS] = old;
}

static void replace_open_file(struct page_file *old, struct page_file *new)
{
    for (size_t i = 0; i < OPEN_FILES_MAX; i++) {
        struct page_file *expected = old;
        if (atomic_compare_exchange_strong(&open_files[i], &expected, new)) return;
    }
}

struct page_file *page_file_new(const char *dir)
{
    struct page_file *file = memory_new(sizeof *file);
    snprintf(file->path, sizeof file->path, "%s/data.mdb", dir);
    replace_open_file(NULL, file);
    catch_faults(SIGBUS);
    catch_faults(SIGSEGV);
    return file;
}

void page_file_free(struct page_file *file)
{
    replace_open_file(file, NULL);
    for (size_t i = 0; i < PAGE_BLOCKS && file->blocks[i]; i++) free(file->blocks[i]);
    free(file);
}
