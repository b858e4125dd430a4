/* The file has the format of a segment header, of which only the configuration is used. */
#include "coordd/node/cluster/former_members.h"

#include "coord/primitive/diagnosis/symptom.h"
#include "coordd/node/cluster/small_file.h"
#include "coordd/node/context.h"
#include "coordd/process/log.h"
#include "storage/log/frame.h"

/* Like PROTECTION_CODE in open_ports.c, this is no problem's code. `peer` is the name, and `detail` the address. */
#define FORMER_CODE "former_member"

static const struct raft_member *find(const struct raft_config *list, struct slice name)
{
    for (size_t i = 0; i < list->member_count; i++)
        if (slice_is(name, list->members[i].name)) return &list->members[i];
    return NULL;
}

static void add(struct raft_config *list, struct slice name, struct slice address)
{
    if (list->member_count == RAFT_MEMBERS_MAX || !name.size || name.size >= RAFT_NAME_SIZE ||
        address.size >= RAFT_ADDRESS_SIZE || find(list, name))
        return;
    struct raft_member *member = &list->members[list->member_count++];
    *member = (struct raft_member){.node = UINT64_MAX - list->member_count, .membership = RAFT_OBSERVER};
    memcpy(member->name, name.data, name.size);
    if (address.size) memcpy(member->address, address.data, address.size);
}

static void add_all(struct raft_config *list, const struct raft_config *from,
                    const struct raft_config *except)
{
    for (size_t i = 0; i < from->member_count; i++) {
        struct slice name = slice_text(from->members[i].name);
        if (!find(except, name)) add(list, name, slice_text(from->members[i].address));
    }
}

static struct raft_config load(const char *data_dir)
{
    uint8_t block[SEGMENT_HEADER_SIZE] = {0};
    struct segment_header header;
    if (!small_file_exists(data_dir, FORMER_MEMBERS_FILE)) return (struct raft_config){0};
    small_file_read(data_dir, FORMER_MEMBERS_FILE, block, sizeof block);
    bool is_good = segment_header_decode(slice_of(block, sizeof block), &header) == HEADER_GOOD;
    return is_good ? header.config : (struct raft_config){0};
}

static int store(const char *data_dir, const struct raft_config *list)
{
    struct buffer block = {0};
    segment_header_encode(&(struct segment_header){.config = *list}, &block);
    int error = small_file_write(data_dir, FORMER_MEMBERS_FILE, buffer_slice(&block), true);
    buffer_free(&block);
    return error;
}

int former_members_record(const char *data_dir, const struct raft_config *config, const char *self)
{
    struct raft_config list = {0}, survivor = {0}, earlier = load(data_dir);
    add(&survivor, slice_text(self), SLICE(""));
    add_all(&list, config, &survivor);
    add_all(&list, &earlier, &survivor);
    return list.member_count ? store(data_dir, &list) : 0;
}

void former_members_open(struct node *node)
{
    node->cluster.former_members.list = load(node->settings.data_dir);
}

void former_members_append(const struct node *node, struct raft_config *config)
{
    add_all(config, &node->cluster.former_members.list, config);
}

const struct raft_member *former_members_look_up(const struct node *node, const char *name)
{
    const struct raft_member *member = find(raft_config_in_force(node->raft), slice_text(name));
    return member ? member : find(&node->cluster.former_members.list, slice_text(name));
}

static void adopt(struct node *node, uint64_t member, struct raft_config *list)
{
    struct list announced = symptom_report_decode(symptoms_of(node, member), &node->turn).symptoms;
    const struct symptom *symptoms = announced.items;
    for (size_t i = 0; i < announced.count; i++)
        if (slice_is(symptoms[i].code, FORMER_CODE)) add(list, symptoms[i].peer, symptoms[i].detail);
}

static bool have_same_names(const struct raft_config *one, const struct raft_config *other)
{
    for (size_t i = 0; i < one->member_count; i++)
        if (!find(other, slice_text(one->members[i].name))) return false;
    return one->member_count == other->member_count;
}

static void update(struct node *node)
{
    struct former_members *former = &node->cluster.former_members;
    const struct raft_config *config = raft_config_in_force(node->raft);
    struct raft_config heard = former->list, next = {0};
    for (size_t i = 0; i < config->member_count; i++)
        if (config->members[i].node != node->identity.node) adopt(node, config->members[i].node, &heard);
    add_all(&next, &heard, config);
    if (have_same_names(&next, &former->list)) return;
    int error = store(node->settings.data_dir, &next);
    if (error) LOG(WARN, "cannot store the former members", {"why", strerror(-error)});
    former->list = next;
    former->changes++;
}

void former_members_tick(struct node *node, struct symptom_report *report)
{
    const struct raft_config *list = &node->cluster.former_members.list;
    if (!node->view.ready) return; /* A node that is catching up may have a configuration of the past. */
    update(node);
    for (size_t i = 0; i < list->member_count; i++) {
        struct symptom *symptom =
            symptom_add(report, &node->turn, FINDING_BOOTSTRAP_RISK, slice_text(list->members[i].address));
        symptom->code = SLICE(FORMER_CODE);
        symptom->peer = slice_text(list->members[i].name);
    }
}
