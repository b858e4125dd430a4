/* Lays out help texts for a terminal. */
#ifndef COORDD_CLI_HELP_H
#define COORDD_CLI_HELP_H

#include <stdio.h>

enum { HELP_WIDTH = 100 };

/* Prints a term, such as an option, and its description in a second column. */
void help_row(FILE *out, const char *term, const char *description);
/* Prints text that is wrapped at HELP_WIDTH. A line break is kept after a period or a colon, and around an
 * empty or indented line. Any other one counts as a space. A line of the form "TERM\tDESCRIPTION" is printed
 * as a row. */
void help_text(FILE *out, const char *text);

#endif
