/* The options of a search come from environment variables, so that one compiled verifier serves all searches. They
 * never change during a search, and are not part of its states. */
#define OPTION(variable, name) c_code { variable = getenv(name) ? atoi(getenv(name)) : 0; }

hidden byte without; /* The number of the rule that is removed, or 0. */
#define RULE(number) (without != number)

#define MAX(x, y) ((x) > (y) -> (x) : (y))
#define MIN(x, y) ((x) < (y) -> (x) : (y))
#define AGE(x) x = ((x) > 0 -> (x) - 1 : 0)
