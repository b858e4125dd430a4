// links: api lib
/* JSON bodies into arguments. */
#include "api/call/body.h"
#include "base/json_read.h"
#include "tests/unit/api/api_tables.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

struct parsed {
    bool done;
    struct thing_args args;
    struct problem problem;
};

static struct arena arena;

static struct parsed parse_bytes(struct slice body)
{
    struct parsed parsed = {0};
    struct argument argument = {.setting = {.record = &thing_record, .data = &parsed.args, .arena = &arena},
                                .problem = &parsed.problem};
    parsed.done = body_parse(body, &argument);
    return parsed;
}

static struct parsed parse(const char *body)
{
    return parse_bytes(slice_text(body));
}

static void expect_field(struct parsed parsed, const char *field, const char *detail)
{
    assert_false(parsed.done);
    assert_int_equal(parsed.problem.outcome, OUTCOME_BAD_FIELD);
    assert_int_equal(parsed.problem.field.size, strlen(field));
    assert_memory_equal(parsed.problem.field.data, field, strlen(field));
    assert_non_null(memmem(parsed.problem.detail.data, parsed.problem.detail.size, detail, strlen(detail)));
    assert_false(parsed.problem.has_byte_offset);
}

static void refused(const char *body, const char *field, const char *detail)
{
    expect_field(parse(body), field, detail);
}

static void malformed(const char *body, size_t offset)
{
    struct parsed parsed = parse(body);
    assert_false(parsed.done);
    assert_int_equal(parsed.problem.outcome, OUTCOME_BAD_JSON);
    assert_true(parsed.problem.has_byte_offset);
    assert_int_equal(parsed.problem.byte_offset, offset);
    assert_true(parsed.problem.detail.size > 0);
}

static void sets_every_type(void **state)
{
    (void)state;
    struct parsed parsed =
        parse("{\"name\":\"n\",\"owner\":\"ci\",\"ttl\":\"2s\",\"count\":7,\"mode\":\"shared\","
              "\"lease\":\"L32c00\",\"wait\":1500,\"force\":true,\"names\":[\"a\",\"b\"],"
              "\"leases\":[\"L1\"],\"meta\":{\"k\":[1]},"
              "\"parts\":[{\"number\":1},{\"number\":2,\"text\":\"t\",\"words\":[\"w\"]}],"
              "\"one\":{\"number\":3}}");
    assert_true(parsed.done);
    assert_true(slice_is(parsed.args.name, "n"));
    assert_int_equal(parsed.args.ttl_ms, 2000);
    assert_int_equal(parsed.args.count, 7);
    assert_int_equal(parsed.args.mode, 2);
    assert_int_equal(parsed.args.lease, 0x32c00);
    assert_int_equal(parsed.args.wait_ms, 1500);
    assert_true(parsed.args.force);
    assert_true(slice_is(((struct slice *)parsed.args.names.items)[1], "b"));
    assert_int_equal(((uint64_t *)parsed.args.leases.items)[0], 1);
    assert_true(slice_is(parsed.args.meta, "{\"k\":[1]}"));
    const struct part_args *parts = parsed.args.parts.items;
    assert_int_equal(parsed.args.parts.count, 2);
    assert_int_equal(parts[1].number, 2);
    assert_true(slice_is(parts[1].text, "t"));
    assert_int_equal(parts[1].words.count, 1);
    assert_int_equal(parsed.args.one->number, 3);
}

static void nothing_is_no_arguments(void **state)
{
    (void)state;
    assert_true(parse("").done);
    assert_true(parse(" \r\n\t").done);
    assert_true(parse("{}").done);
    assert_true(parse(" { } \n").done);
}

static void null_is_not_given(void **state)
{
    (void)state;
    struct parsed parsed = parse("{\"owner\":null,\"count\":null,\"meta\":null,\"names\":null,\"one\":null}");
    assert_true(parsed.done);
    assert_int_equal(parsed.args.owner.size, 0);
    assert_null(parsed.args.one);
    refused("{\"colour\":null}", "colour", "unknown");
    refused("{\"names\":[null]}", "names", "array of strings");
    refused("{\"parts\":[null]}", "parts", "array of objects");
}

static void wrong_types_are_named(void **state)
{
    (void)state;
    refused("{\"owner\":true}", "owner", "must be a string");
    refused("{\"owner\":{}}", "owner", "must be a string");
    refused("{\"owner\":[]}", "owner", "must be a string");
    refused("{\"count\":7.5}", "count", "must be an integer");
    refused("{\"count\":\"7 5\"}", "count", "must be an integer");
    refused("{\"count\":-1}", "count", "must be an integer");
    refused("{\"count\":true}", "count", "must be an integer");
    refused("{\"ttl\":2.5}", "ttl", "must be a duration");
    refused("{\"ttl\":-1}", "ttl", "must be a duration");
    refused("{\"ttl\":true}", "ttl", "must be a duration");
    refused("{\"force\":2}", "force", "true or false");
    refused("{\"force\":\"\"}", "force", "true or false");
    refused("{\"mode\":1}", "mode", "one of: exclusive, shared");
    refused("{\"lease\":12}", "lease", "must be a lease ID");
    refused("{\"names\":\"a\"}", "names", "array of strings");
    refused("{\"leases\":[1]}", "leases", "lease IDs");
    refused("{\"parts\":{}}", "parts", "array of objects");
    refused("{\"parts\":[1]}", "parts", "array of objects");
    refused("{\"one\":[]}", "one", "must be an object");
}

static void values_out_of_range_are_named(void **state)
{
    (void)state;
    refused("{\"count\":11}", "count", "from 1 to 10");
    refused("{\"count\":9007199254740991}", "count", "from 1 to 10");
    refused("{\"count\":9223372036854775808}", "count", "from 0 to 2^53 - 1");
    refused("{\"mode\":\"both\"}", "mode", "one of: exclusive, shared");
    refused("{\"ttl\":\"1s,\"}", "ttl", "must be a duration");
    refused("{\"owner\":\"a\\nb\"}", "owner", "control characters");
    refused("{\"names\":[\"a\",\"b\",\"c\",\"d\"]}", "names", "at most 3");
    refused("{\"leases\":[\"x\"]}", "leases", "lease IDs");
    refused("{\"parts\":[{\"number\":1},{\"number\":1},{\"number\":1},{\"number\":1}]}", "parts",
            "at most 3");
    refused("{\"meta\":\"0123456789012345678901234567890123456789012345678901234567890123456789\"}", "meta",
            "at most 64 bytes");
}

static void nested_fields_are_named_by_path(void **state)
{
    (void)state;
    refused("{\"parts\":[{\"number\":1},{\"number\":10}]}", "parts[1].number", "from 0 to 9");
    refused("{\"parts\":[{\"number\":1,\"colour\":2}]}", "parts[0].colour", "unknown");
    refused("{\"parts\":[{}]}", "parts[0].number", "is missing");
    refused("{\"one\":{\"number\":1,\"words\":[\"a\",\"b\",\"c\"]}}", "one.words", "at most 2");
    refused("{\"one\":{}}", "one.number", "one.number is missing");
}

static void unknown_and_repeated_members_are_refused(void **state)
{
    (void)state;
    refused("{\"colour\":1}", "colour", "unknown");
    refused("{\"\":1}", "\"\"", "unknown");
    malformed("{\"owner\":\"a\",\"owner\":\"a\"}", 13);
    malformed("{\"owner\":\"a\",\"\\u006fwner\":null}", 13);
    malformed("{\"meta\":{\"a\":1,\"b\":0,\"a\":2}}", 21);
    malformed("{\"meta\":{\"a\":1,\"b\":1,\"c\":1,\"d\":1,\"e\":1,\"f\":1,\"g\":1,\"h\":1,\"i\":1,\"c\":1}}",
              63);
    struct parsed parsed = {0};
    struct argument argument = {.setting = {.record = &thing_record, .data = &parsed.args, .arena = &arena},
                                .problem = &parsed.problem};
    assert_true(argument_text(&argument, record_field(&thing_record, SLICE("names")), SLICE("a")));
    parsed.done = body_parse(SLICE("{\"names\":[\"b\"]}"), &argument);
    expect_field(parsed, "names", "given twice");
}

static void syntax_errors_tell_byte_and_cause(void **state)
{
    static const struct {
        const char *body;
        size_t at;
        const char *detail;
    } cases[] = {
        {"{", 1, "ends before"},
        {"{\"owner\":", 9, "ends before"},
        {"{\"owner\":\"a\"", 12, "ends before"},
        {"{\"owner\":\"a", 11, "ends inside a string"},
        {"{\"owner\":\"a\"}x", 13, "extra text"},
        {"{} {}", 3, "extra text"},
        {"nonsense", 0, "needs a JSON value"},
        {"{ttl:1s}", 1, "needs a field name in double quotes"},
        {"{'owner':1}", 1, "needs a field name"},
        {"'{}'", 0, "needs a JSON value"},
        {"{\"owner\":\"\xff\"}", 10, "UTF-8"},
        {"{\"owner\":\"a\xc3\xa4\xed\xa0\x80\"}", 13, "UTF-8"},
        {"{\"owner\":\"\\x\"}", 11, "backslash"},
        {"{\"owner\":\"a\nb\"}", 11, "line break"},
        {"{\"count\":01}", 10, "leading zero"},
        {"{\"count\":1.}", 11, "ends with a decimal point"},
        {"{\"count\":-}", 9, "needs a JSON value"},
        {"-", 0, "needs a JSON value"},
        {"--x\r\nContent-Disposition: form-data", 0, "needs a JSON value"},
        {"{\"count\":1e}", 11, "without digits"},
        {"{\"owner\":\"\\ud800\"}", 11, "surrogate"},
        {"{\"owner\":\"\\udc00\\ud800\"}", 11, "surrogate"},
        {"{\"force\":True}", 9, "true, false or null"},
        {"{\"owner\":None}", 9, "null"},
        {"{\"count\":NaN}", 9, "a number"},
        {"{\"count\":-Infinity}", 9, "needs a JSON value"},
        {"{\"count\":1,}", 11, "needs a field name"},
        {"{\"names\":[\"a\",]}", 14, "needs a JSON value"},
        {"{\"count\":1 \"force\":true}", 11, "without a comma"},
        {"{\"count\" 1}", 9, "colon"},
        {"{\"count\":1 // one\n}", 11, "without a comma"},
        {"// one\n{}", 0, "needs a JSON value"},
        {"{\xe2\x80\x9c"
         "count\xe2\x80\x9d:1}",
         1, "needs a field name"},
        {"\xff\xfe{", 0, "is not UTF-8"},
        {"<a/>", 0, "needs a JSON value"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        malformed(cases[i].body, cases[i].at);
        struct parsed parsed = parse(cases[i].body);
        assert_non_null(memmem(parsed.problem.detail.data, parsed.problem.detail.size, cases[i].detail,
                               strlen(cases[i].detail)));
    }
    struct parsed wide = parse_bytes(slice_of("{\0}\0", 4));
    assert_false(wide.done);
    assert_non_null(memmem(wide.problem.detail.data, wide.problem.detail.size, "not UTF-8", 9));
}

/* Whatever the language of the client makes of it. */
static void one_meaning_is_read_as_meant(void **state)
{
    static const char *const bodies[] = {
        "{\"name\":\"7\",\"count\":7,\"wait\":1500,\"force\":true,\"names\":[\"1\"],\"mode\":\"shared\"}",
        "{\"name\":7,\"count\":\"7\",\"wait\":\"1500\",\"force\":\"true\",\"names\":[1],\"mode\":\"Shared\"}",
        "{\"name\":7,\"count\":7.0,\"wait\":1500.0,\"force\":1,\"names\":[1],\"mode\":\"SHARED\"}",
        "{\"name\":7,\"count\":7e0,\"wait\":1.5e3,\"force\":\"True\",\"names\":[1],\"mode\":\"shared\"}",
        "{\"name\":7,\"count\":\" 7.00\",\"wait\":\"1500.0\",\"force\":\"1\",\"names\":[1],\"mode\":\"shared "
        "\"}",
        "\xef\xbb\xbf{\"name\":\"7\",\"count\":7,\"wait\":\"1.5s\",\"force\":\"yes\",\"names\":[\"1\"],"
        "\"mode\":\"shared\"}",
        "name=7&count=7&wait=1500&force=True&names=1&mode=Shared\n",
        "name=7&count=7.0&wait=1.5+s&force=on&names=1&mode=shared",
    };
    (void)state;
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
        struct parsed parsed = parse(bodies[i]);
        assert_true(parsed.done);
        assert_true(slice_is(parsed.args.name, "7"));
        assert_int_equal(parsed.args.count, 7);
        assert_int_equal(parsed.args.wait_ms, 1500);
        assert_true(parsed.args.force);
        assert_int_equal(parsed.args.names.count, 1);
        assert_true(slice_is(*(struct slice *)parsed.args.names.items, "1"));
        assert_int_equal(parsed.args.mode, 2);
    }
    assert_false(parse("{\"force\":\"False\"}").args.force);
    refused("colour=red", "colour", "unknown");
    refused("count=7&count=7", "count", "given twice");
}

static void only_an_object_is_a_body(void **state)
{
    (void)state;
    malformed("[]", 0);
    malformed("1", 0);
    malformed("\"text\"", 0);
    malformed("null", 0);
}

struct many {
    bool done;
    struct give_many_args args;
    struct problem problem;
};

static struct many parse_many(const char *body)
{
    struct many many = {0};
    struct argument argument = {.setting = {.record = &give_many_record, .data = &many.args, .arena = &arena},
                                .problem = &many.problem};
    assert_true(argument_text(&argument, &give_many_fields[0], SLICE("x")));
    assert_true(body_is_array(slice_text(body)));
    many.done =
        body_parse_array(slice_text(body), &argument, &give_many_fields[1]) && argument_done(&argument);
    return many;
}

static void an_array_is_a_list(void **state)
{
    (void)state;
    struct many many = parse_many(" \r\n\t[{\"number\":1},{\"text\":\"t\",\"number\":2}]\n");
    assert_true(many.done);
    assert_int_equal(many.args.parts.count, 2);
    const struct part_args *parts = many.args.parts.items;
    assert_int_equal(parts[0].number, 1);
    assert_int_equal(parts[1].number, 2);
    assert_true(slice_is(parts[1].text, "t"));
    assert_false(body_is_array(SLICE("")));
    assert_false(body_is_array(SLICE(" ")));
    assert_false(body_is_array(SLICE("{\"a\":[]}")));
    assert_false(body_is_array(SLICE("x[")));
}

static void items_of_an_array_are_named(void **state)
{
    static const struct {
        const char *body, *field, *detail;
    } cases[] = {
        {"[{\"number\":1},{\"number\":10}]", "parts[1].number", "parts[1].number must be from 0 to 9"},
        {"[{\"number\":1},{}]", "parts[1].number", "parts[1].number is missing"},
        {"[{\"number\":1,\"colour\":1}]", "parts[0].colour", "parts[0].colour is unknown here"},
        {"[1]", "parts", "parts must be an array of objects"},
        {"[]", "parts", "parts must have at least 1 item"},
        {"[{\"number\":1},{\"number\":1},{\"number\":1},{\"number\":1}]", "parts", "at most 3 items"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct many many = parse_many(cases[i].body);
        assert_false(many.done);
        assert_int_equal(many.problem.outcome, OUTCOME_BAD_FIELD);
        assert_true(slice_is(many.problem.field, cases[i].field));
        assert_non_null(memmem(many.problem.detail.data, many.problem.detail.size, cases[i].detail,
                               strlen(cases[i].detail)));
    }
    struct many broken = parse_many("[{\"number\":1}");
    assert_false(broken.done);
    assert_int_equal(broken.problem.outcome, OUTCOME_BAD_JSON);
    assert_int_equal(broken.problem.byte_offset, 13);
}

static void a_nul_byte_ends_nothing(void **state)
{
    (void)state;
    struct parsed parsed = parse_bytes(slice_of("{}\0{\"owner\":1}", 14));
    assert_false(parsed.done);
    assert_int_equal(parsed.problem.outcome, OUTCOME_BAD_JSON);
}

static char *repeat(const char *open, size_t count, const char *middle, const char *close)
{
    size_t size = count * (strlen(open) + strlen(close)) + strlen(middle) + 1;
    char *text = malloc(size), *at = text;
    for (size_t i = 0; i < count; i++) at = stpcpy(at, open);
    at = stpcpy(at, middle);
    for (size_t i = 0; i < count; i++) at = stpcpy(at, close);
    return text;
}

static void nesting_has_a_limit(void **state)
{
    (void)state;
    char *deep = repeat("[", JSON_DEPTH_MAX - 1, "1", "]"), *body;
    assert_true(asprintf(&body, "{\"meta\":%s}", deep) > 0);
    struct parsed parsed = parse(body);
    assert_true(parsed.done); /* the object itself is one level */
    free(body);
    free(deep);
    deep = repeat("[", JSON_DEPTH_MAX, "", "]");
    assert_true(asprintf(&body, "{\"meta\":%s}", deep) > 0);
    malformed(body, 8 + JSON_DEPTH_MAX - 1);
    free(body);
    free(deep);
    deep = repeat("[", 500000, "", "]");
    malformed(deep, JSON_DEPTH_MAX);
    free(deep);
    assert_true(parse("{\"owner\":\"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[\"}").done);
    assert_true(parse("{\"owner\":\"\\\"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[\"}").done);
}

/* `kept` NULL: as it was given. */
static void expect_meta(const char *given, const char *kept)
{
    char *body;
    if (!kept) kept = given;
    assert_true(asprintf(&body, "{\"meta\": %s }", given) > 0);
    struct parsed parsed = parse(body);
    assert_true(parsed.done);
    assert_int_equal(parsed.args.meta.size, strlen(kept));
    assert_memory_equal(parsed.args.meta.data, kept, parsed.args.meta.size);
    free(body);
}

static void any_value_stays_as_it_was_written(void **state)
{
    static const char *const values[] = {"0.1",
                                         "19.90",
                                         "0.30000000000000004",
                                         "1.0",
                                         "1e3",
                                         "-2.5e-7",
                                         "1E+22",
                                         "-0",
                                         "18446744073709551616",
                                         "1e400",
                                         "true",
                                         "\"\\u0000\"",
                                         "\"a\\u00e4\\/\\n\\\"\\\\\"",
                                         "\"\\ud83d\\ude00 \xf0\x9f\x98\x80\"",
                                         "[ 1 , null , false ]",
                                         "{ \"b\" : 1 , \"a\" : { } }",
                                         "[[],{},\"]\",\"}\"]"};
    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) expect_meta(values[i], NULL);
    expect_meta("{\n  \"a b\": [ 1,\r\n 2.50 ],\n  \"\\u0062\": \" \"\n}",
                "{\"a b\":[1,2.50],\"\\u0062\":\" \"}");
    /* at most 64 bytes */
    expect_meta("[0,                                                               1.0]", "[0,1.0]");
    expect_meta(
        "\"\\u0434\\u0430\\u0434\\u0430\\u0434\\u0430\\u0434\\u0430\\u0434\\u0430\\u0434\"",
        "\"\xd0\xb4\xd0\xb0\xd0\xb4\xd0\xb0\xd0\xb4\xd0\xb0\xd0\xb4\xd0\xb0\xd0\xb4\xd0\xb0\xd0\xb4\"");
}

/* Texts of all kinds, written by hand of a generator: what is checked is walked as it was built. */
static uint64_t seed = 1;
static unsigned draw(unsigned below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % below;
}

static void draw_blanks(struct buffer *out)
{
    while (!draw(4)) buffer_add_byte(out, (uint8_t) " \t"[draw(2)]);
}

static void draw_value(struct buffer *out, unsigned depth)
{
    static const char *const plain[] = {"0",    "-1.50",     "3e-4",    "true",           "null",
                                        "\"\"", "\"\\\"]\"", "\"},{\"", "\"\\u0000\\\\\""};
    unsigned kind = draw(depth ? 4 : 2), count = draw(4);
    if (kind < 2) {
        buffer_add_text(out, plain[draw(sizeof plain / sizeof *plain)]);
        return;
    }
    buffer_add_byte(out, kind == 2 ? '[' : '{');
    draw_blanks(out);
    for (unsigned i = 0; i < count; i++) {
        if (kind == 3) buffer_printf(out, "\"%u\\\"\"", i);
        if (kind == 3) draw_blanks(out);
        if (kind == 3) buffer_add_byte(out, ':');
        draw_blanks(out);
        draw_value(out, depth - 1);
        draw_blanks(out);
        if (i + 1 < count) buffer_add_byte(out, ',');
        draw_blanks(out);
    }
    buffer_add_byte(out, kind == 2 ? ']' : '}');
}

static void drawn_values_stay_as_they_are(void **state)
{
    struct buffer body = {0};
    (void)state;
    for (int i = 0; i < 20000; i++) {
        body.size = 0;
        buffer_add_text(&body, "{\"count\":3,\"meta\":");
        size_t before = body.size;
        draw_value(&body, 3);
        struct slice value = arena_copy(&arena, slice_skip(buffer_slice(&body), before));
        buffer_add_text(&body, ",\"force\":true}");
        struct parsed parsed = parse_bytes(buffer_slice(&body));
        if (value.size > 64 || value.data[0] == 'n') continue;
        assert_true(parsed.done && parsed.args.force && parsed.args.count == 3);
        assert_true(slice_equal(parsed.args.meta, value));
        body.data[draw((unsigned)body.size)] ^=
            (uint8_t)(1 << draw(8)); /* whatever it is now, nothing breaks */
        parse_bytes(buffer_slice(&body));
        parse_bytes(slice_of(body.data, draw((unsigned)body.size)));
        arena_reset(&arena);
    }
    buffer_free(&body);
}

static int forget(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sets_every_type),
        cmocka_unit_test(nothing_is_no_arguments),
        cmocka_unit_test(null_is_not_given),
        cmocka_unit_test(wrong_types_are_named),
        cmocka_unit_test(values_out_of_range_are_named),
        cmocka_unit_test(nested_fields_are_named_by_path),
        cmocka_unit_test(unknown_and_repeated_members_are_refused),
        cmocka_unit_test(syntax_errors_tell_byte_and_cause),
        cmocka_unit_test(one_meaning_is_read_as_meant),
        cmocka_unit_test(only_an_object_is_a_body),
        cmocka_unit_test(an_array_is_a_list),
        cmocka_unit_test(items_of_an_array_are_named),
        cmocka_unit_test(a_nul_byte_ends_nothing),
        cmocka_unit_test(nesting_has_a_limit),
        cmocka_unit_test(any_value_stays_as_it_was_written),
        cmocka_unit_test(drawn_values_stay_as_they_are),
    };
    return cmocka_run_group_tests(tests, NULL, forget);
}
