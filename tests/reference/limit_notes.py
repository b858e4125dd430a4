"""The limits that are shares of another limit. Each text follows the table of its section in limits.md."""

from tests.reference.markup import paragraph

NOTES = {
    "Requests and connections": [
        paragraph("""A request with `Priority: u=7` does not get the last eighth of `--connections-max`. At that limit, a node
            admits 12.5% more connections from addresses that have few, and then closes connections that have been idle for
            10 s. Finally, it accepts spare connections only for renewals and health checks: 585 for each GiB of memory,
            up to four times the limit, but at least 64."""),
    ],
    "Cluster and storage": [
        paragraph("""The memory map doubles whenever it is half full, except during a backup or compaction. Growing briefly needs
            three times the old size in address space. If the map cannot grow, writes fail with 507 when the data fills 75% of
            it, and claims at 87.5%. Both also fail when the file, with its unused space, fills 15/16. A follower that outgrows
            its map stops, and gets a larger one at its next start."""),
    ],
}
