// links: api lib support
/* The protobuf and JSON codecs. The expected bytes follow from protobuf's encoding rules; tests/etcd compares the
 * tables with a real etcd. */
#include "api/etcd/gateway.h"
#include "api/etcd/schema.h"
#include "tests/unit/cmocka_all.h"

#define TYPE_ADDRESS(name) &etcd_##name##_type,
static const struct etcd_type *const types[] = {ETCD_MESSAGES(TYPE_ADDRESS) NULL};

static struct arena arena;
static struct buffer input, output;
static struct etcd_decode_error error;

static int release_memory(void **state)
{
    (void)state;
    arena_free(&arena);
    buffer_free(&input);
    buffer_free(&output);
    return 0;
}

/* Returns the message as JSON, or the error if it is NULL. */
static const char *describe(const struct etcd_type *type, const void *message)
{
    output.size = 0;
    if (message)
        etcd_encode_json(type, message, &output);
    else
        buffer_add_slice(&output, error.text);
    buffer_add_byte(&output, 0);
    return (const char *)output.data;
}

#define FROM_PROTOBUF(name, bytes)                                                                           \
    describe(&etcd_##name##_type, etcd_decode_protobuf(&etcd_##name##_type, SLICE(bytes), &arena, &error))
#define FROM_JSON(name, text)                                                                                \
    describe(&etcd_##name##_type, etcd_decode_json(&etcd_##name##_type, SLICE(text), &arena, &error))

static void expect_protobuf(const struct etcd_type *type, const void *message, struct slice expected)
{
    output.size = 0;
    etcd_encode_protobuf(type, message, &output);
    assert_int_equal(output.size, expected.size);
    assert_int_equal(etcd_protobuf_size(type, message), expected.size);
    assert_true(slice_equal(buffer_slice(&output), expected));
}

static void tables_are_ordered_and_cover_distinct_members(void **state)
{
    (void)state;
    for (size_t t = 0; types[t]; t++) {
        uint8_t *used = arena_alloc(&arena, types[t]->size);
        for (size_t i = 0; i < types[t]->count; i++) {
            const struct etcd_field *field = &types[t]->fields[i];
            size_t size = field->repeated                    ? sizeof(struct etcd_list)
                          : field->kind == ETCD_KIND_MESSAGE ? sizeof(void *)
                                                             : etcd_value_size(field);
            assert_true(!i || field[-1].number < field->number);
            assert_true(field->offset + size <= types[t]->size);
            assert_null(memchr(used + field->offset, 1, size));
            memset(used + field->offset, 1, size);
        }
    }
}

static void fields_may_come_in_any_order_among_unknown_ones(void **state)
{
    (void)state;
    assert_string_equal(FROM_PROTOBUF(put_request, "\x18\x07"
                                                   "\x78\x01"
                                                   "\x12\x01v"
                                                   "\x79--------"
                                                   "\x7a\x02--"
                                                   "\x7d----"
                                                   "\x0a\x01x"
                                                   "\x0a\x01k"),
                        "{\"key\":\"aw==\",\"value\":\"dg==\",\"lease\":\"7\"}");
    assert_string_equal(FROM_PROTOBUF(lease_id, "\x88\x00\x81\x80\x00"), "{\"ID\":\"1\"}");
    assert_string_equal(FROM_PROTOBUF(compare, "\x82\x04\x01z"), "{\"range_end\":\"eg==\"}");
}

static void byte_fields_point_into_the_input(void **state)
{
    (void)state;
    struct slice bytes = SLICE("\x12\x03xyz");
    const struct etcd_put_request *put = etcd_decode_protobuf(&etcd_put_request_type, bytes, &arena, &error);
    assert_ptr_equal(put->value.data, bytes.data + 2);
}

static void negative_numbers_take_ten_bytes(void **state)
{
    (void)state;
#define MINUS_ONE "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
    expect_protobuf(&etcd_watch_response_type, &(struct etcd_watch_response){.watch_id = -1},
                    SLICE("\x0a\x00\x10" MINUS_ONE));
    expect_protobuf(&etcd_event_type, &(struct etcd_event){.type = -1}, SLICE("\x08" MINUS_ONE));
    assert_string_equal(FROM_PROTOBUF(range_request, "\x18" MINUS_ONE "\x28" MINUS_ONE),
                        "{\"limit\":\"-1\",\"sort_order\":-1}");
    assert_string_equal(FROM_PROTOBUF(member, "\x08" MINUS_ONE), "{\"ID\":\"18446744073709551615\"}");
}

static void repeated_numbers_may_be_packed_or_not(void **state)
{
    (void)state;
    assert_string_equal(FROM_PROTOBUF(watch_create_request, "\x28\x01\x2a\x02\x00\x09\x2a\x00\x28\x00"),
                        "{\"filters\":[\"NODELETE\",\"NOPUT\",9,\"NOPUT\"]}");
    expect_protobuf(&etcd_watch_create_request_type,
                    &(struct etcd_watch_create_request){.filters = {(const int32_t[]){0, 1}, 2, {0}}},
                    SLICE("\x2a\x02\x00\x01"));
}

static void the_last_member_of_a_oneof_wins(void **state)
{
    (void)state;
    assert_string_equal(FROM_PROTOBUF(watch_request, "\x0a\x02\x18\x05\x1a\x00"),
                        "{\"progress_request\":{}}");
    assert_string_equal(FROM_PROTOBUF(compare, "\x1a\x01k\x20\x05\x30\x00"), "{\"key\":\"aw==\"}");
    assert_string_equal(FROM_PROTOBUF(watch_request, "\x0a\x02\x18\x05\x0a\x02\x30\x01"),
                        "{\"create_request\":{\"start_revision\":\"5\",\"prev_kv\":true}}");
    expect_protobuf(&etcd_watch_request_type,
                    &(struct etcd_watch_request){.progress = &(struct etcd_empty){0}}, SLICE("\x1a\x00"));
}

static void malformed_protobuf_gets_an_explanation(void **state)
{
    (void)state;
    assert_string_equal(FROM_PROTOBUF(put_request, "\x0a\x02k"), "PutRequest ends inside a field");
    assert_string_equal(FROM_PROTOBUF(put_request, "\x0a" MINUS_ONE), "PutRequest ends inside a field");
    assert_string_equal(FROM_PROTOBUF(txn_request, "\x12\x04\x12\x02\x08\x01"),
                        "PutRequest.key has the wrong wire type");
    assert_string_equal(FROM_PROTOBUF(put_request, "\x00\x00"), "PutRequest has an invalid field number");
    assert_string_equal(FROM_PROTOBUF(put_request, "\x7b"),
                        "PutRequest has a field with an unsupported wire type");
    assert_string_equal(FROM_PROTOBUF(put_request, "\x18\xff" MINUS_ONE),
                        "PutRequest has a varint that is truncated or longer than 10 bytes");
    assert_string_equal(FROM_PROTOBUF(watch_create_request, "\x2a\x01\x80"),
                        "WatchCreateRequest.filters has an invalid packed varint");
    assert_false(error.too_complex);
}

static const void *decode_nested_transactions(size_t levels)
{
    struct etcd_txn_request *txns = arena_alloc(&arena, levels * sizeof *txns);
    struct etcd_request_op *operations = arena_alloc(&arena, levels * sizeof *operations);
    for (size_t i = 1; i < levels; i++) {
        operations[i].txn = &txns[i];
        txns[i - 1].success.items = &operations[i];
        txns[i - 1].success.count = 1;
    }
    input.size = 0;
    etcd_encode_protobuf(&etcd_txn_request_type, txns, &input);
    return etcd_decode_protobuf(&etcd_txn_request_type, buffer_slice(&input), &arena, &error);
}

static void depth_is_limited(void **state)
{
    (void)state;
    assert_non_null(decode_nested_transactions(129));
    assert_null(decode_nested_transactions(130));
    assert_true(error.too_complex);
}

static void a_million_empty_elements_take_bounded_memory(void **state)
{
    (void)state;
    for (int i = 0; i < 1000 * 1000; i++) buffer_add_slice(&input, SLICE("\x0a\x00"));
    assert_null(etcd_decode_protobuf(&etcd_txn_request_type, buffer_slice(&input), &arena, &error));
    assert_true(error.too_complex);
    assert_true(arena_size(&arena) < 10 * input.size);
    arena_free(&arena);
    input.size = 0;
    buffer_add_text(&input, "{\"compare\":[");
    for (int i = 0; i < 1000 * 1000; i++) buffer_add_text(&input, "{},");
    buffer_add_text(&input, "{}]}");
    assert_null(etcd_decode_json(&etcd_txn_request_type, buffer_slice(&input), &arena, &error));
    assert_true(error.too_complex);
    assert_true(arena_size(&arena) < 10 * input.size);
}

static void the_budget_admits_twice_the_longest_lists_of_etcd(void **state)
{
    (void)state;
    for (int i = 0; i < 256; i++) buffer_add_slice(&input, SLICE("\x0a\x00\x12\x02\x0a\x00\x1a\x02\x0a\x00"));
    const struct etcd_txn_request *txn =
        etcd_decode_protobuf(&etcd_txn_request_type, buffer_slice(&input), &arena, &error);
    assert_non_null(txn);
    assert_int_equal(txn->failure.count, 256);
    for (int i = 0; i < 256; i++) assert_non_null(txn->failure.items[i].range);
}

static void encoded_elements_follow_the_items_in_both_encodings(void **state)
{
    (void)state;
    struct etcd_event events[] = {
        {.kv = &(struct etcd_key_value){.key = SLICE("k")}}, {.type = ETCD_EVENT_DELETE}, {0}};
    etcd_append_element(ETCD_WATCH_EVENTS, &etcd_event_type, &events[1], &input);
    etcd_append_element(ETCD_WATCH_EVENTS, &etcd_event_type, &events[2], &input);
    struct etcd_watch_response response = {.header.revision = 3, .events = {events, 1, buffer_slice(&input)}};
    expect_protobuf(&etcd_watch_response_type, &response,
                    SLICE("\x0a\x02\x18\x03\x5a\x05\x12\x03\x0a\x01k\x5a\x02\x08\x01\x5a\x00"));
    assert_string_equal(describe(&etcd_watch_response_type, &response),
                        "{\"header\":{\"revision\":\"3\"},\"events\":[{\"kv\":{\"key\":\"aw==\"}},{\"type\":"
                        "\"DELETE\"},{}]}");
}

static void json_integers_keep_all_their_bits(void **state)
{
    (void)state;
    assert_string_equal(
        FROM_JSON(lease_grant_request, "{\"ID\":9223372036854775807,\"TTL\":\"-9223372036854775808\"}"),
        "{\"TTL\":\"-9223372036854775808\",\"ID\":\"9223372036854775807\"}");
    const char *refusal = "Lease.ID must be a signed 64-bit integer";
    assert_string_equal(FROM_JSON(lease_id, "{\"ID\":9223372036854775808}"), refusal);
    assert_string_equal(FROM_JSON(lease_id, "{\"ID\":-9223372036854775809}"), refusal);
    assert_string_equal(FROM_JSON(lease_id, "{\"ID\":\"-\"}"), refusal);
    assert_string_equal(FROM_JSON(lease_id, "{\"ID\":1e3}"), refusal);
    assert_string_equal(FROM_JSON(member, "{\"ID\":18446744073709551616}"),
                        "Member.ID must be an unsigned 64-bit integer");
}

static void json_accepts_the_variants_of_base64(void **state)
{
    (void)state;
    assert_string_equal(
        FROM_JSON(lease_time_to_live_response, "{\"keys\":[\"\",\"-_8\",\"YQ\",\"YR==\",\"YW\\r\\nJj\\n\"]}"),
        "{\"header\":{},\"keys\":[\"\",\"+/8=\",\"YQ==\",\"YQ==\",\"YWJj\"]}");
    const char *const invalid[] = {"Y", "YQ=", "Y===", "====", "YQ==YQ==", "Y Q=", "YQ=Q", "\\u0000AAA"};
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        struct slice text = arena_printf(&arena, "{\"key\":\"%s\"}", invalid[i]);
        if (etcd_decode_json(&etcd_put_request_type, text, &arena, &error))
            fail_msg("%s was accepted", invalid[i]);
    }
}

static void json_strings_are_always_valid(void **state)
{
    (void)state;
    assert_string_equal(FROM_PROTOBUF(member, "\x12\x06\"\x00\xff\xc3\xa9\n"),
                        "{\"name\":\"\\\"\\u0000\xef\xbf\xbd\xc3\xa9\\n\"}");
}

static void a_body_is_split_into_its_messages(void **state)
{
    (void)state;
    struct slice body = SLICE(" {\"a\":\"}\\\"\",\"b\":[{}]}{}\n{\"c\\");
    assert_true(slice_is(gateway_take_message(&body), "{\"a\":\"}\\\"\",\"b\":[{}]}"));
    assert_true(slice_is(gateway_take_message(&body), "{}"));
    assert_true(slice_is(gateway_take_message(&body), "{\"c\\"));
    assert_int_equal(gateway_take_message(&body).size, 0);
    body = SLICE("{\"\":\"\\\\\"}{}");
    assert_true(slice_is(gateway_take_message(&body), "{\"\":\"\\\\\"}"));
}

#define TEST(name) cmocka_unit_test_teardown(name, release_memory)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(tables_are_ordered_and_cover_distinct_members),
        TEST(fields_may_come_in_any_order_among_unknown_ones),
        TEST(byte_fields_point_into_the_input),
        TEST(negative_numbers_take_ten_bytes),
        TEST(repeated_numbers_may_be_packed_or_not),
        TEST(the_last_member_of_a_oneof_wins),
        TEST(malformed_protobuf_gets_an_explanation),
        TEST(depth_is_limited),
        TEST(a_million_empty_elements_take_bounded_memory),
        TEST(the_budget_admits_twice_the_longest_lists_of_etcd),
        TEST(encoded_elements_follow_the_items_in_both_encodings),
        TEST(json_integers_keep_all_their_bits),
        TEST(json_accepts_the_variants_of_base64),
        TEST(json_strings_are_always_valid),
        TEST(a_body_is_split_into_its_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
