// links: api lib support
/* The parsers for JWTs and key sets, and claim patterns. */
#include "tests/unit/cmocka_all.h"
#include "tests/unit/access/jwt_world.h"

#define ARENA (&((struct coord_world *)*state)->arena)

static void assert_error(const char *input, const char *error, const char *wanted)
{
    if (wanted ? !error || !strstr(error, wanted) : error != NULL)
        fail_msg("%s: got \"%s\", wanted \"%s\"", input, error ? error : "", wanted ? wanted : "");
}

static void a_malformed_jwt_is_rejected_with_the_cause(void **state)
{
    static const char *const cases[][2] = {{"", "three parts"},
                                           {"e30.e30", "three parts"},
                                           {"e30.e30.a.b.c", "three parts"},
                                           {"..", "its header"},
                                           {"e30=.e30.", "its header"},
                                           {"e31.e30.", "its header"},
                                           {"W10.e30.", "its header"},
                                           {"e30.bnVsbA.", "its payload"},
                                           {"e30.e30.A", "its signature"},
                                           {"e30.e30.a+b/", "its signature"},
                                           {"e30.e30.", "(alg)"}};
    struct jwt jwt;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_error(cases[i][0], jwt_parse(slice_text(cases[i][0]), ARENA, &jwt), cases[i][1]);
}

/* Every replica parses the key sets, so all versions and architectures must accept the same strings. */
static void base64url_has_exactly_its_alphabet(void **state)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    struct slice bytes;
    for (int byte = 0; byte < 256; byte++) {
        const char *found = memchr(alphabet, byte, sizeof alphabet - 1);
        for (size_t size = 1; size <= 4; size++) {
            uint8_t text[4] = {'A', 'A', 'A', 'A'};
            text[size - 1] = (uint8_t)byte;
            int unused_bits = (int)(size * 6 % 8), digit = found ? (int)(found - alphabet) : 0;
            bool valid = found && size > 1 && digit % (1 << unused_bits) == 0;
            assert_int_equal(jwt_decode_base64(slice_of(text, size), ARENA, &bytes), valid);
            if (valid) assert_true(bytes.size == size - 1 && bytes.data[size - 2] == digit >> unused_bits);
        }
    }
    assert_true(jwt_decode_base64((struct slice){0}, ARENA, &bytes) && !bytes.size);
}

static void headers_and_claims_are_checked_strictly(void **state)
{
    static const char *const cases[][3] = {
        {"{'alg':'none'}", CLAIMS(""), "(alg)"},
        {"{'alg':'HS256'}", CLAIMS(""), "(alg)"},
        {"{'alg':'rs256'}", CLAIMS(""), "(alg)"},
        {"{'alg':['RS256']}", CLAIMS(""), "(alg)"},
        {"{'alg':'none','alg':'RS256'}", CLAIMS(""), "its header"},
        {"{'alg':'RS256','crit':['b64']}", CLAIMS(""), "(crit)"},
        {"{'alg':'RS256','kid':1}", CLAIMS(""), "(kid)"},
        {HEADER, CLAIMS(",'s\\u0075b':'root'"), "its payload"},
        {HEADER, CLAIMS(",'nbf':'1'"), "(nbf)"},
        {HEADER, "{'aud':'a','sub':'s','exp':1}", "(iss)"},
        {HEADER, "{'iss':'i','sub':'s','exp':1}", "(aud)"},
        {HEADER, "{'iss':'i','aud':[],'sub':'s','exp':1}", "(aud)"},
        {HEADER, "{'iss':'i','aud':['a',1],'sub':'s','exp':1}", "(aud)"},
        {HEADER, "{'iss':'i','aud':'a','sub':7,'exp':1}", "(sub)"},
        {HEADER, "{'iss':'i','aud':'a','sub':'a\\u0000b','exp':1}", "control character"},
        {HEADER, "{'iss':'i','aud':'a','sub':'a\\u009bb','exp':1}", "control character"},
        {HEADER, "{'iss':'i','aud':'a','sub':'s'}", "no expiry"},
        {HEADER, "{'iss':'i','aud':'a','sub':'s','exp':null}", "(exp)"},
        {HEADER, "{'iss':'i','aud':'a','sub':'s','exp':-1}", "(exp)"},
        {HEADER, "{'iss':'i','aud':'a','sub':'s','exp':1700000000000}", "seconds"},
        {HEADER, "{'iss':'i','aud':'a','sub':'s','exp':18446744073709551617}", "seconds"},
        {" {\r\n'alg' : 'ES256' } ", "{'iss':'https:\\/\\/i','aud':[ 'a' , 'b' ],'sub':'ü','exp':12.3456}",
         NULL}};
    struct jwt jwt;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_error(cases[i][1], jwt_parse(make_jwt(cases[i][0], cases[i][1], ""), ARENA, &jwt),
                     cases[i][2]);
    assert_true(jwt.algorithm == JWT_ES256 && jwt.expires_ms == 12345 && slice_is(jwt.issuer, "https://i"));
    assert_true(jwt.audience_count == 2 && slice_is(jwt.audiences[1], "b"));
}

static void subjects_and_audiences_have_limits(void **state)
{
    char claims[1000], audiences[500] = "'a'";
    struct jwt jwt;
    for (int size = JWT_SUBJECT_MAX; size <= JWT_SUBJECT_MAX + 1; size++) {
        snprintf(claims, sizeof claims, "{'iss':'i','aud':'a','exp':1,'sub':'%0*d'}", size, 0);
        assert_error(claims, jwt_parse(make_jwt(HEADER, claims, ""), ARENA, &jwt),
                     size > JWT_SUBJECT_MAX ? "255 bytes" : NULL);
    }
    for (int count = 2; count <= JWT_AUDIENCES_MAX + 1; count++) {
        memcpy(audiences + strlen(audiences), ",'a'", 5);
        snprintf(claims, sizeof claims, "{'iss':'i','sub':'s','exp':1,'aud':[%s]}", audiences);
        assert_error(claims, jwt_parse(make_jwt(HEADER, claims, ""), ARENA, &jwt),
                     count > JWT_AUDIENCES_MAX ? "64 audiences" : NULL);
    }
}

static void a_key_set_must_hold_public_keys(void **state)
{
    static const char *const cases[][2] = {{"{'keys':[" KEY("a") "]}", NULL},
                                           {"[" KEY("a") "]", NULL},
                                           {"'{\\'keys\\':[{}]}\\r\\n'", NULL},
                                           {KEY("a"), "must be a JWKS"},
                                           {"'https://idp/jwks'", "does not fetch"},
                                           {"''", "must be a JWKS"},
                                           {"[]", "at least one"},
                                           {"[1]", "objects"},
                                           {"[{'kty':'EC','d':'AA'}]", "private"},
                                           {"[{'kty':'oct','k':'AA'}]", "symmetric"},
                                           {"[" KEY("a\\n") "]", "(kid)"}};
    struct jwks jwks;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_error(cases[i][0], jwks_parse(slice_text(double_quoted(cases[i][0])), JWKS_ALL, ARENA, &jwks),
                     cases[i][1]);
}

static void unusable_keys_are_ignored_with_the_cause(void **state)
{
    /* %s is a modulus of 2048 bits. */
    static const char *const cases[][2] = {
        {"'kty':'RSA','e':'AQAB','key_ops':['verify'],'n':'%s=='", NULL},
        {"'kty':'RSA','e':'AQAB','n':'AAAA%s'", NULL},
        {"'kty':'RSA','e':'AQ','n':'%s'", "odd number"},
        {"'kty':'RSA','e':'AQAAAAE','n':'%s'", "odd number"},
        {"'kty':'RSA','e':'AQAB','n':'%.172s'", "2048"},
        {"'kty':'RSA','e':'AQAB','alg':'PS256','n':'%s'", NULL},
        {"'kty':'RSA','e':'AQAB','alg':'ES256','n':'%s'", "alg must"},
        {"'kty':'RSA','e':'AQAB','alg':'RSA-OAEP','n':'%s'", "alg must"},
        {"'kty':'EC','crv':'P-384','alg':'ES256','x':'AQ','y':'AQ'", "alg must"},
        {"'kty':'RSA','e':'AQAB','use':'enc','n':'%s'", "use or key_ops"},
        {"'kty':'RSA','e':'AQAB','key_ops':['encrypt'],'n':'%s'", "use or key_ops"},
        {"'kty':'EC','crv':'P-256','x':'AQ','y':'" BYTES_32 "'", NULL},
        {"'kty':'EC','crv':'P-256','x':'AQ','y':'%s'", "32 bytes"},
        {"'kty':'EC','crv':'secp256k1'", "P-256"},
        {"'kty':'OKP','crv':'X25519'", "Ed25519"},
        {"'kty':'OKP','crv':'Ed25519','x':'AQ'", "32 bytes"},
        {"'kty':'AKP'", "(kty)"}};
    char modulus[343] = {0}, fields[500], text[510];
    memset(modulus, 'w', sizeof modulus - 1);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct jwks jwks;
        snprintf(fields, sizeof fields, cases[i][0], modulus);
        snprintf(text, sizeof text, "[{%s}]", fields);
        assert_null(jwks_parse(slice_text(double_quoted(text)), JWKS_ALL, ARENA, &jwks));
        assert_error(text, (const char *)jwks.keys[0].ignored.data, cases[i][1]);
        assert_int_equal(jwks.keys[0].algorithm == 0, cases[i][1] != NULL);
    }
}

static void patterns_match_by_value_prefix_and_membership(void **state)
{
    static const char *const matching[] = {
        "{'sub':'ann'}",    "{'sub':'a*'}",       "{'sub':'ann*'}",      "{'s\\u0075b':'\\u0061nn'}",
        "{'groups':'ops'}", "{'ok':true,'id':7}", "{'k.io':{'ns':'ci'}}"};
    static const char *const others[] = {"{'sub':'an'}",
                                         "{'sub':'Ann'}",
                                         "{'sub':''}",
                                         "{'groups':'op'}",
                                         "{'ok':'true'}",
                                         "{'id':'7'}",
                                         "{'id':70}",
                                         "{'id':'*'}",
                                         "{'absent':'*'}",
                                         "{'ns':'ci'}",
                                         "{'k.io':'*'}",
                                         "{'sub':{'ns':'ci'}}",
                                         "{'sub':'ann','ok':false}"};
    static const char *const invalid[] = {"{}",    "{'a':{}}", "{'a':['b']}", "{'a':null}", "{'a':'*b'}",
                                          "'sub'", "{"};
    struct slice claims = arena_copy(
        ARENA,
        slice_text(double_quoted(CLAIMS(",'groups':['dev','ops'],'ok':true,'id':7,'k.io':{'ns':'ci'}"))));
    for (size_t i = 0; i < sizeof matching / sizeof *matching; i++) {
        struct slice pattern = slice_text(double_quoted(matching[i]));
        if (jwt_pattern_check(pattern, ARENA) || !jwt_pattern_matches(pattern, claims, true, ARENA))
            fail_msg("%s does not match", matching[i]);
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (jwt_pattern_matches(slice_text(double_quoted(others[i])), claims, true, ARENA))
            fail_msg("%s matches", others[i]);
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        if (!jwt_pattern_check(slice_text(double_quoted(invalid[i])), ARENA))
            fail_msg("%s is accepted", invalid[i]);
}

static void a_scope_matches_within_a_list_only_if_the_list_is_split(void **state)
{
    static const struct {
        const char *pattern, *claims;
        bool whole, split;
    } cases[] = {{"{'scope':'a'}", "{'scope':'a'}", true, true},
                 {"{'scope':'b'}", "{'scope':' a  b c'}", false, true},
                 {"{'scp':'c a'}", "{'scp':'a b c'}", false, true},
                 {"{'scp':'c a'}", "{'scp':['a',1,'c']}", false, true},
                 {"{'scope':'b:*'}", "{'scope':'a b:use'}", false, true},
                 {"{'scope':'a d'}", "{'scope':'a b c'}", false, false},
                 {"{'scope':'b'}", "{'scope':'a bb ab'}", false, false},
                 {"{'scope':'b'}", "{'scope':['a b']}", false, false},
                 {"{'scope':'b'}", "{'scp':'a b'}", false, false},
                 {"{'scope':' '}", "{'scope':'a  b'}", false, false},
                 {"{'scope':''}", "{'scope':'a  b'}", false, false},
                 {"{'scope':'b','sub':'x'}", "{'scope':'a b','sub':'y'}", false, false},
                 {"{'name':'b'}", "{'name':'a b'}", false, false},
                 {"{'o':{'scope':'b'}}", "{'o':{'scope':'a b'}}", false, false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice claims = arena_copy(ARENA, slice_text(double_quoted(cases[i].claims)));
        struct slice pattern = slice_text(double_quoted(cases[i].pattern));
        if (jwt_pattern_matches(pattern, claims, false, ARENA) != cases[i].whole ||
            jwt_pattern_matches(pattern, claims, true, ARENA) != cases[i].split)
            fail_msg("%s with %s", cases[i].pattern, cases[i].claims);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_malformed_jwt_is_rejected_with_the_cause),
        COORD_TEST(base64url_has_exactly_its_alphabet),
        COORD_TEST(headers_and_claims_are_checked_strictly),
        COORD_TEST(subjects_and_audiences_have_limits),
        COORD_TEST(a_key_set_must_hold_public_keys),
        COORD_TEST(unusable_keys_are_ignored_with_the_cause),
        COORD_TEST(patterns_match_by_value_prefix_and_membership),
        COORD_TEST(a_scope_matches_within_a_list_only_if_the_list_is_split),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
