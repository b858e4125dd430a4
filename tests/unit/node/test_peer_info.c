// links: node_fake support
/* What a node remembers about its peers. */
#include "tests/unit/node/fake/node.h"

enum { SELF = 1, PEER = 2 };

static size_t links_after_a_greeting_of(const char *version)
{
    static struct node node;
    struct cluster_link link = {0};
    fake_node_open(&node, SELF);
    peer_info_update_links(&node, PEER, &(struct wire_links){.links = {&link, 1}});
    peer_info_update(&node, PEER, &(struct wire_about){.version = slice_text(version)}, false);
    size_t count = 0;
    for (size_t slot = 0; slot < PEER_INFO_MAX; slot++) count += node.cluster.peer_infos.links[slot].count;
    fake_node_close(&node);
    return count;
}

static void only_a_rollback_to_a_version_without_link_reports_discards_the_last_one(void **state)
{
    (void)state;
    assert_int_equal(links_after_a_greeting_of("0.6.0"), 0);
    assert_int_equal(links_after_a_greeting_of("0.7.0"), 1);
    assert_int_equal(links_after_a_greeting_of("0.10.0"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_rollback_to_a_version_without_link_reports_discards_the_last_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
