/* Tests which expected lines match the output of a command. */
#include "tests/script/output.h"

#include "coord/operation.h"
#include "tests/unit/cmocka_all.h"

struct item {
    uint64_t id, cap;
    struct slice meta;
};
static const struct field item_fields[] = {FIELD(1, UINT, item, id, "id"),
                                           FIELD(2, REMAINING, item, cap, "cap", .flags = FIELD_CAPS),
                                           FIELD(3, JSON, item, meta, "meta")};
static const struct record item_record = RECORD("item", item, item_fields);

struct box {
    const void *first, *none;
    struct list items, results, operations;
};
static const struct field box_fields[] = {FIELD(1, RECORD, box, first, "first", .record = &item_record),
                                          FIELD(2, RECORD, box, none, "none", .record = &item_record),
                                          FIELD(3, LIST, box, items, "items", .record = &item_record),
                                          FIELD(4, RESULTS, box, results, "results"),
                                          FIELD(5, OPERATIONS, box, operations, "operations")};
static const struct record box_record = RECORD("box", box, box_fields);

/* The tests write ' for ", which is easier to read. */
static struct buffer with_quotes(const char *text)
{
    struct buffer out = {0};
    for (; *text; text++) buffer_add_byte(&out, *text == '\'' ? '"' : (uint8_t)*text);
    return out;
}

static bool selects(const char *expected_text, const char *selected_text)
{
    static const struct operation operation = {.name = "item.put", .args = &item_record};
    struct item items[] = {{1, 0, SLICE("{\"a\":1,\"id\":2}")}, {2, 9, SLICE("[{\"a\":\"}\"}]")}};
    struct operation_result result = {&operation, OUTCOME_OK, &item_record, items, {0}};
    struct operation_item call = {&operation, items};
    struct buffer out = {0}, expected = with_quotes(expected_text), selected = with_quotes(selected_text);
    buffer_add_text(&out, "1 ok ");
    output_record(&box_record, &(struct box){items, NULL, {items, 2}, {&result, 1}, {&call, 1}}, &out);
    buffer_add_text(&out, " (a {detail})\n2 waits\n");
    output_select(buffer_slice(&expected), &out);
    bool equal = slice_equal(buffer_slice(&selected), buffer_slice(&out));
    buffer_free(&out);
    buffer_free(&expected);
    buffer_free(&selected);
    return equal;
}

static bool matches(const char *expected)
{
    return selects(expected, expected);
}

#define BLOCK(json) "1 ok " json " (a {detail})\n2 waits\n"

static void only_named_fields_are_checked_at_every_depth(void **state)
{
    (void)state;
    assert_true(matches(BLOCK("{}")));
    assert_true(matches(BLOCK("{'first':{'id':1},'none':null,'items':[{},{'id':2}]}")));
    assert_true(matches(BLOCK("{'results':[{'result':{'id':1}}],'operations':[{'op':'item.put'}]}")));
    assert_false(matches(BLOCK("{'first':{'id':11}}")));
    assert_false(matches(BLOCK("{'results':[{'result':{'id':2}}]}")));
    assert_false(matches(BLOCK("{'operations':[{'id':2}]}")));
    assert_false(matches(BLOCK("{'first':null}")));
    assert_false(matches(BLOCK("{'none':{}}")));
    assert_false(matches(BLOCK("{'unknown':null}")));
    assert_false(matches(BLOCK("{'none':null,'first':{}}")));
}

static void lists_keep_their_length_and_order(void **state)
{
    (void)state;
    assert_true(matches(BLOCK("{'items':[{'id':1},{'id':2}]}")));
    assert_false(matches(BLOCK("{'items':[{'id':2},{'id':1}]}")));
    assert_false(matches(BLOCK("{'items':[]}")));
    assert_false(matches(BLOCK("{'items':[{}]}")));
    assert_false(matches(BLOCK("{'items':[{},{},{}]}")));
}

static void values_of_users_are_exact(void **state)
{
    (void)state;
    assert_true(matches(BLOCK("{'items':[{'meta':{'a':1,'id':2}},{'meta':[{'a':'}'}]}]}")));
    assert_false(matches(BLOCK("{'first':{'meta':{'a':1}}}")));
    assert_false(matches(BLOCK("{'first':{'meta':{'a':1.0,'id':2}}}")));
    assert_false(matches(BLOCK("{'items':[{},{'meta':[{}]}]}")));
    assert_false(matches(BLOCK("{'results':[{'result':{'meta':{}}}]}")));
}

static void a_field_can_be_required_to_be_absent(void **state)
{
    (void)state;
    assert_true(matches(BLOCK("{'first':{'cap':'<absent>'},'unknown':'<absent>'}")));
    assert_false(matches(BLOCK("{'items':[{},{'cap':'<absent>'}]}")));
    assert_false(matches(BLOCK("{'none':'<absent>'}")));
    assert_false(matches(BLOCK("{'first':{'cap':0}}")));
}

static void everything_around_a_record_is_exact(void **state)
{
    (void)state;
    assert_false(matches(""));
    assert_false(matches("2 ok {} (a {detail})\n2 waits\n"));
    assert_false(matches("1 ok {}\n2 waits\n"));
    assert_false(matches("1 ok {} (a {detail})\n"));
    assert_false(matches(BLOCK("{}") "3 waits\n"));
    assert_false(matches(BLOCK("")));
    assert_false(matches(BLOCK("{'first':{}")));
    assert_false(matches(BLOCK("{'none':null,'none':1}")));
}

static void a_rewrite_keeps_the_selection_and_completes_new_records(void **state)
{
    (void)state;
    assert_true(selects(BLOCK("{'first':{'id':7}}"), BLOCK("{'first':{'id':1}}")));
    assert_true(
        selects(BLOCK("{'first':null}"), BLOCK("{'first':{'id':1,'meta':{'a':1,'id':2},'cap':'<absent>'}}")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_named_fields_are_checked_at_every_depth),
        cmocka_unit_test(lists_keep_their_length_and_order),
        cmocka_unit_test(values_of_users_are_exact),
        cmocka_unit_test(a_field_can_be_required_to_be_absent),
        cmocka_unit_test(everything_around_a_record_is_exact),
        cmocka_unit_test(a_rewrite_keeps_the_selection_and_completes_new_records)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
