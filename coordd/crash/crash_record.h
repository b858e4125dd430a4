/* The record of one crash or endless loop, and the file in the data directory that keeps the latest records. */
#ifndef COORDD_CRASH_CRASH_RECORD_H
#define COORDD_CRASH_CRASH_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { CRASH_RECORDS_MAX = 64 };

/* Fields that do not apply are 0 or empty. */
struct crash_record {
    uint64_t time_ms;     /* Unix time. */
    uint64_t index, term; /* The log entry that was being applied. */
    uint64_t loop_s;      /* The processor time after which an endless loop was stopped. */
    char version[32], commit[64];
    char command[16]; /* "serve" or "recover" */
    char thread[16];
    char cause[256];
    char during[16];    /* "entry", "read" or "renewal" */
    char operation[64]; /* The operation that the client or the leader requested. */
    char parts[192];    /* The operations within it, separated by commas. */
    char primitive[32]; /* The primitive whose timer or deferred work was running. */
    char caller[160];
    char stack[320]; /* Addresses in the program file, separated by spaces. */
};

struct crash_records {
    size_t count;
    struct crash_record items[CRASH_RECORDS_MAX]; /* The oldest comes first. */
};

/* Returns the records of a data directory, without any damaged ones. The caller frees the result. */
struct crash_records *crash_records_read(const char *data_dir);
/* Bounds the file by replacing it with the result of crash_records_read. */
void crash_records_trim(const char *data_dir, const struct crash_records *records);
/* Whether the record has the version and the commit of the running program. */
bool crash_record_is_of_this_program(const struct crash_record *record);
/* Describes the record for the diagnosis. */
void crash_record_describe(const struct crash_record *record, char *text, size_t size);
/* Adds the time and the version, logs the record, and appends it to the file. This
 * allocates no memory, so a signal handler can call it. */
void crash_record_publish(struct crash_record *record, const char *data_dir);

/* SIGKILL has no handler, so a process that expects it stores a provisional record, and withdraws it if it survives. */
void crash_record_store_provisional(struct crash_record *record, const char *data_dir);
void crash_record_withdraw_provisional(const char *data_dir);
/* Publishes the provisional record that a killed process has left. Returns false if there is none. */
bool crash_record_publish_provisional(struct crash_record *record, const char *data_dir);

#endif
