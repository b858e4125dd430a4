/* A line holds the timers of one object that can have very many, such as a queue. They fire in time order.
 *
 * Among the ordinary timers, a line is represented only by its *alarms*, one for each clock. An alarm runs a few
 * timers of the line. If more are due, it is set to the current time, and so follows all other due timers.
 *
 *     KEY_TIMER_LINE line                          -> the times of the alarms
 *     KEY_TIMER_LINE line clock time primitive tag -> empty
 *
 * `line` is a hash of the object's name, and `clock` is KEY_TIMER or KEY_WALL_TIMER. Timers that were set below
 * RULE_TIMER_TURNS remain ordinary timers until they move. */
#ifndef COORDD_COORD_BACKGROUND_TIMER_LINE_H
#define COORDD_COORD_BACKGROUND_TIMER_LINE_H

#include "coord/apply.h"

enum { TIMER_LINE_CODE = 255 }; /* An alarm has this in place of a primitive's code. */

struct line_timer {
    struct slice object, tag;
    uint8_t primitive;
    bool by_wall_time;
};

/* Like timer_move and timer_move_wall_time. */
void timer_line_move(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, struct line_timer timer);
/* Whether the object has a timer that is due. */
bool timer_line_is_behind(struct apply *apply, struct slice object);
/* Lets a command run one turn of the object's due timers, before it loads any object. A command that may add
 * due timers passes their number as `extra`, so that it does not prolong a backlog. A transaction ignores that. */
void timer_line_catch_up(struct apply *apply, struct slice object, uint64_t extra);
/* Handles an alarm. */
void timer_line_alarm(struct apply *apply, struct slice tag);

/* These are for the checks of invariants, and also find ordinary timers. */
bool timer_line_has(struct rows *rows, uint64_t at_ms, struct line_timer timer);
uint64_t timer_line_count(struct rows *rows, uint8_t primitive, uint8_t first_tag_byte);
void timer_line_check(struct rows *rows);

#endif
