// links: lib support
/* Every operation declares the properties on which generic code relies. */
#include "coord/operation.h"
#include "tests/unit/cmocka_all.h"

#define EACH_OPERATION(each)                                                                                 \
    for (const struct primitive *const *owner = primitives; *owner; owner++)                                 \
        for (const struct operation *(each) = (*owner)->operations;                                          \
             (each) < (*owner)->operations + (*owner)->operation_count; (each)++)

static void every_write_declares_its_effect(void **state)
{
    (void)state;
    EACH_OPERATION(operation)
    {
        bool writes = operation->kind == OPERATION_COMMAND || operation->kind == OPERATION_RENEWAL;
        if ((writes && operation->may) != (operation->effect != 0)) fail_msg("%s", operation->name);
        if (operation->kind == OPERATION_RENEWAL) assert_int_equal(operation->effect, EFFECT_KEEPS);
        if (operation->effect == EFFECT_KEEPS)
            assert_false(operation->flags & (OPERATION_GROWS | OPERATION_WAITS));
    }
}

static void every_list_of_a_page_is_declared(void **state)
{
    (void)state;
    EACH_OPERATION(operation)
    {
        bool paged = operation->args && record_field(operation->args, SLICE("cursor"));
        if (paged != (operation->page != NULL)) fail_msg("%s", operation->name);
        if (!operation->page) continue;
        assert_non_null(record_field(operation->result, SLICE("cursor")));
        size_t lists = 0, index = 0;
        for (struct slice rest = slice_text(operation->page); slice_take_until(&rest, ' ').size; index++) {
            const struct field *field = operation_page_field(operation, index);
            assert_true(field && (field->type == FIELD_LIST || field->type == FIELD_UINT));
            lists += field && field->type == FIELD_LIST;
        }
        for (size_t i = 0; i < operation->result->field_count; i++)
            lists -= operation->result->fields[i].type == FIELD_LIST;
        if (lists) fail_msg("%s has an undeclared list", operation->name);
    }
}

static void the_page_selects_the_main_list(void **state)
{
    (void)state;
    const struct field fields[] = {{.name = "notes", .type = FIELD_LIST},
                                   {.name = "things", .type = FIELD_LIST}};
    const struct record result = {.fields = fields, .field_count = 2};
    assert_ptr_equal(operation_items(&(struct operation){.result = &result, .page = "things notes"}),
                     &fields[1]);
    assert_null(operation_items(&(struct operation){.result = &result}));
}

static void lists_for_watches_and_tools_have_a_main_list(void **state)
{
    (void)state;
    EACH_OPERATION(operation)
    {
        bool is_watched = operation->kind == OPERATION_QUERY && operation->object &&
                          strchr(operation->object, '*') && operation->path &&
                          operation->path[strlen(operation->path) - 1] != '}';
        bool is_fitted = operation->tool && (operation->page || (operation->flags & OPERATION_STARTS_WORK));
        if ((is_watched || is_fitted) && !operation_items(operation)) fail_msg("%s", operation->name);
    }
}

static bool makes_grants(const struct primitive *primitive)
{
    for (size_t i = 0; i < primitive->operation_count; i++)
        if (primitive->operations[i].grant) return true;
    return false;
}

static void no_error_has_a_holders_token_or_lease(void **state)
{
    (void)state;
    EACH_OPERATION(operation)
    {
        if (!makes_grants(*owner)) continue;
        for (size_t i = 0; operation->refusal && i < operation->refusal->field_count; i++) {
            const struct field *field = &operation->refusal->fields[i];
            bool is_grants = !strcmp(field->name, "token") || !strcmp(field->name, "lease");
            if (is_grants && !(field->flags & FIELD_OF_HOLDER)) fail_msg("%s", operation->name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_write_declares_its_effect),
        cmocka_unit_test(every_list_of_a_page_is_declared),
        cmocka_unit_test(the_page_selects_the_main_list),
        cmocka_unit_test(lists_for_watches_and_tools_have_a_main_list),
        cmocka_unit_test(no_error_has_a_holders_token_or_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
