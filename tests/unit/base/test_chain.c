// links: lib
#include "base/chain.h"
#include "tests/unit/cmocka_all.h"

struct letter {
    char name;
    CHAIN_LINK(letter) link;
};
CHAIN(word, letter);

static void assert_spells(const struct word *word, const char *expected)
{
    const struct letter *previous = NULL;
    CHAIN_EACH (letter, word, link) {
        assert_int_equal(letter->name, *expected++);
        assert_ptr_equal(letter->link.previous, previous);
        previous = letter;
    }
    assert_string_equal(expected, "");
    assert_ptr_equal(word->last, previous);
}

static void items_enter_and_leave_at_any_position(void **state)
{
    struct letter a = {.name = 'a'}, b = {.name = 'b'}, c = {.name = 'c'}, d = {.name = 'd'};
    struct word word = {0};
    (void)state;
    CHAIN_APPEND(&word, &b, link);
    CHAIN_APPEND(&word, &d, link);
    CHAIN_PREPEND(&word, &a, link);
    CHAIN_INSERT(&word, &b, &c, link);
    assert_spells(&word, "abcd");
    CHAIN_REMOVE(&word, &b, link);
    assert_true(!b.link.previous && !b.link.next);
    assert_spells(&word, "acd");
    CHAIN_REMOVE(&word, word.last, link);
    assert_spells(&word, "ac");
    CHAIN_EACH (letter, &word, link) CHAIN_REMOVE(&word, letter, link);
    assert_spells(&word, "");
}

static void splicing_empties_the_other_chain(void **state)
{
    struct letter a = {.name = 'a'}, b = {.name = 'b'};
    struct word word = {0}, other = {0};
    (void)state;
    CHAIN_APPEND(&other, &a, link);
    CHAIN_SPLICE(&word, &other, link);
    CHAIN_SPLICE(&word, &other, link);
    assert_spells(&word, "a");
    CHAIN_APPEND(&other, &b, link);
    CHAIN_SPLICE(&word, &other, link);
    assert_spells(&word, "ab");
    assert_spells(&other, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(items_enter_and_leave_at_any_position),
                                       cmocka_unit_test(splicing_empties_the_other_chain)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
