/* See pipe.h. */
#include "coordd/cli/supervision/pipe.h"

#include "base/min_max.h"
#include "coordd/cli/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINE_BYTES_MAX = sizeof "permanent " + PIPE_TEXT_MAX, SHOWN_BYTES_MAX = 60 };

/* A process has only one standard input. */
static struct {
    struct buffer line, output, text; /* the unfinished line, the bytes to write, and the answer's text */
    size_t flushed;                   /* the part of `output` that has been written */
    size_t written;                   /* all bytes that have been written for this grant */
    uint64_t ttl_ms;
    enum pipe_use use;
    enum pipe_answer answer;
    bool lent, stopped; /* The program has had a grant; it has been told to stop. */
    bool closed, malformed;
} program;

static void replace_with_null(int descriptor)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || dup2(null, descriptor) < 0) abort();
    close(null);
}

void pipe_detach(void)
{
    replace_with_null(STDIN_FILENO);
    replace_with_null(STDOUT_FILENO);
}

static bool is_ready(int descriptor, short events)
{
    return poll(&(struct pollfd){.fd = descriptor, .events = events}, 1, 0) > 0;
}

static bool is_working(void)
{
    return program.lent && program.answer == PIPE_WORKING;
}

/* Only a pipe shows what its reader has taken, and it does so even after that reader has gone. */
static bool is_unread(void)
{
    struct stat status;
    int unread = 0;
    if (fstat(STDOUT_FILENO, &status) == 0 && S_ISFIFO(status.st_mode))
        ioctl(STDOUT_FILENO, FIONREAD, &unread);
    return (size_t)unread >= program.written;
}

/* --- output --- */

/* Writing at most PIPE_BUF bytes to a descriptor that is ready does not block. */
static void flush(void)
{
    while (program.flushed < program.output.size && is_ready(STDOUT_FILENO, POLLOUT)) {
        size_t size = lesser(program.output.size - program.flushed, PIPE_BUF);
        ssize_t wrote = write(STDOUT_FILENO, program.output.data + program.flushed, size);
        if (wrote < 0 && (errno == EINTR || errno == EAGAIN)) return;
        if (wrote < 0 && !program.written) program.closed = true; /* It can never learn of the grant. */
        program.flushed = wrote < 0 ? program.output.size : program.flushed + (size_t)wrote;
        program.written += wrote < 0 ? 0 : (size_t)wrote;
    }
    if (program.flushed == program.output.size) program.flushed = program.output.size = 0;
}

void pipe_begin(enum pipe_use use, struct slice line, uint64_t ttl_ms)
{
    program.use = use;
    program.ttl_ms = ttl_ms;
    program.answer = PIPE_WORKING;
    program.lent = true;
    program.stopped = false;
    program.written = program.text.size = 0;
    program.closed |= program.malformed;
    if (program.closed) return;
    buffer_add_slice(&program.output, line);
    buffer_add_byte(&program.output, '\n');
}

/* --- input --- */

/* The end of its input makes a program stop that would otherwise wait for a reply. */
static void reject(const struct cli_args *args, struct slice line, const char *rule)
{
    struct buffer shown = {0};
    text_add_printable(&shown, slice_of(line.data, lesser(line.size, SHOWN_BYTES_MAX)));
    cli_message(args, "the program sent the line \"%.*s%s\", but %s", SLICE_ARGS(buffer_slice(&shown)),
                line.size > SHOWN_BYTES_MAX ? "..." : "", rule);
    buffer_free(&shown);
    program.malformed = true;
    program.flushed = program.output.size = 0;
    shutdown(STDOUT_FILENO, SHUT_WR); /* Standard input may be the same socket. */
    replace_with_null(STDOUT_FILENO);
}

static enum pipe_answer answer_of(struct slice word)
{
    if (program.use == PIPE_FOR_HOLDER) return PIPE_WORKING;
    if (slice_is(word, "done")) return PIPE_DONE;
    if (slice_is(word, "fail")) return PIPE_FAIL;
    return program.use == PIPE_FOR_TASK && slice_is(word, "permanent") ? PIPE_PERMANENT : PIPE_WORKING;
}

static void handle_line(const struct cli_args *args, struct slice line, uint64_t until_ms)
{
    static const char *const rules[] = {
        [PIPE_FOR_HOLDER] = "it may send only empty lines; close the pipe to end the grant",
        [PIPE_FOR_ONCE] = "it may send only an empty line, done or fail",
        [PIPE_FOR_TASK] = ("it may send only an empty line, done RESULT, fail ERROR or permanent ERROR; "
                           "for a result with line breaks, use --json")};
    if (line.size && line.data[line.size - 1] == '\r') line.size--;
    struct slice text = line, word = slice_take_until(&text, ' ');
    if (!is_working() || is_unread()) {
        reject(args, line, "it must first read its token or its next task");
    } else if (!line.size) {
        uint64_t now = boot_ms();
        program.stopped |= now >= until_ms;
        buffer_printf(&program.output, "%llu\n",
                      program.stopped ? 0ULL : lesser(until_ms - now, program.ttl_ms));
    } else if ((program.answer = answer_of(word)) == PIPE_WORKING) {
        reject(args, line, rules[program.use]);
    } else {
        buffer_add(&program.text, text.data, lesser(text.size, PIPE_TEXT_MAX));
    }
}

/* An unfinished line at the end of the input is ignored, because the program may have died while writing it. */
static void read_lines(const struct cli_args *args, uint64_t until_ms)
{
    char chunk[16384];
    ssize_t got = read(STDIN_FILENO, chunk, sizeof chunk);
    program.closed = got == 0 || (got < 0 && errno != EINTR && errno != EAGAIN);
    if (program.closed && program.line.size && !program.malformed)
        cli_message(args, "ignoring the program's last line, because it does not end with a line break");
    for (ssize_t i = 0; i < got && !program.malformed; i++) {
        if (chunk[i] == '\n') {
            handle_line(args, buffer_slice(&program.line), until_ms);
            program.line.size = 0;
        } else if (program.line.size < LINE_BYTES_MAX) {
            buffer_add_byte(&program.line, (uint8_t)chunk[i]);
        }
    }
}

/* A program that does not read its replies gets no further ones. poll still reports that it has closed the pipe. */
static short input_events(void)
{
    return program.output.size && is_working() ? 0 : POLLIN;
}

void pipe_wait(int other, int ms)
{
    struct pollfd all[] = {{.fd = other, .events = POLLIN},
                           {.fd = program.closed ? -1 : STDIN_FILENO, .events = input_events()},
                           {.fd = program.output.size ? STDOUT_FILENO : -1, .events = POLLOUT}};
    poll(all, sizeof all / sizeof *all, program.closed && is_working() ? 0 : ms);
}

enum pipe_answer pipe_serve(const struct cli_args *args, uint64_t until_ms)
{
    /* A holder hears of a stop without asking. A worker would take that line for its next task. */
    bool stops = boot_ms() >= until_ms;
    if (stops && !program.stopped && is_working() && program.use != PIPE_FOR_TASK)
        buffer_add_text(&program.output, "0\n");
    program.stopped |= stops;
    flush();
    if (!program.closed && is_ready(STDIN_FILENO, input_events())) read_lines(args, until_ms);
    flush();
    if (program.closed && is_working()) program.answer = is_unread() ? PIPE_UNREAD : PIPE_CLOSED;
    return program.answer;
}

struct slice pipe_text(void)
{
    return buffer_slice(&program.text);
}

bool pipe_is_ready(const struct cli_args *args)
{
    pipe_serve(args, 0);
    return !program.closed && !program.malformed;
}

bool pipe_is_malformed(void)
{
    return program.malformed;
}
