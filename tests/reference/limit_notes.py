"""The limits that a single number cannot express. Each text follows the table of its section in limits.md."""

from tests.reference.markup import bullets, paragraph

NOTES = {
    "Requests and connections": [
        paragraph("""A request with `Priority: u=7` does not get the last eighth of `--connections-max`. At that limit, a node
            admits 12.5% more connections from addresses that have few, and then closes connections that have been idle for
            10 s. Finally, it accepts spare connections only for renewals and health checks: 585 for each GiB of memory,
            up to four times the limit, but at least 64."""),
    ],
    "Queues and schedules": [
        paragraph("""Deadlines hold however many of them pass together. Only a redrive with `id` or `force` lifts a task's
            deadline. Writes to counters, latches, once-runs, two-phase commits and broadcasts respect their times too, and so do
            cooldowns and access tokens. Reads show the new state one commit after the time has come."""),
        paragraph("""When thousands of tasks or objects are due together, coordd processes them in steps. Queues take turns, and
            grants expire before other leases. Until coordd has caught up:"""),
        bullets(
            """Delayed tasks, dependent tasks and schedules start late. A new task can be `scheduled` or `blocked` so that it does
            not overtake them in its group. While it is `blocked`, tasks without dependencies can pass it.""",
            """A claim can find no task although one will follow. This also applies just after you tighten a large queue's limits.
            Use `wait` to receive that task.""",
            """Events, counts, dead-letter copies, the cancellation of dependents and the deletion of old records lag. A list,
            purge or redrive by state can miss a task that has just ended.""",
            """While a large queue is being deleted, it is paused and rejects new tasks. Workers can still claim the tasks that a
            purge has not reached."""),
    ],
    "Cluster and storage": [
        paragraph("""The memory map doubles whenever it is half full, except during a backup or compaction. Growing briefly needs
            three times the old size in address space. If the map cannot grow, writes fail with 507 when the data fills 75% of
            it, and claims at 87.5%. Both also fail when the file, with its unused space, fills 15/16. A follower that outgrows
            its map stops, and gets a larger one at its next start."""),
    ],
}
