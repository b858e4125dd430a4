"""The page with the permissions, limits and minor differences of the etcd API."""

from tests.reference.markup import bullets, page, paragraph, table

PERMISSIONS = [
    ("Range, or a comparison in a Txn",
     "`read` on the key, or on the longest prefix that the whole range shares. One range cannot span two rules."),
    ("Put, or DeleteRange of one key", "`use`, and also `read` with `prev_kv`"),
    ("DeleteRange of a range", "`manage` on the range's prefix. The request is [audited](../access.md#the-audit-trail)."),
    ("Compact", "`manage` on `/kv/*`. The request is audited."),
    ("Watch", "`read` on at least part of the range's prefix. The watch omits the keys that the client may not read."),
    ("Lock, Campaign", "`read` and `use` on the keys under `NAME/`"),
    ("LeaseKeepAlive, LeaseRevoke, LeaseTimeToLive",
     "None for the identity that granted the lease. For other identities, see [leases](../access.md#ownership)."),
    ("MemberList", "A credential with any rule, or `read` on `/cluster`"),
    ("LeaseLeases; HashKV; UserList; RoleList", "`read` on `/leases/*`; `/kv/*`; `/auth/tokens/*`; `/auth/policies/*`"),
    ("Snapshot, MoveLeader, MemberRemove, MemberPromote", "`operate` on `/cluster`"),
    ("Status, Alarm, Defragment, AuthStatus", "None. With access control on, `dbSize` needs a credential."),
]

MAINTENANCE = [
    ("`defrag`",
     "Waits for the [automatic shrinking](../architecture.md#disks) of a state file that is mostly unused, and fails if "
     "the disk has no space for a copy. Any other file keeps its size."),
    ("`endpoint hashkv`", "Hashes the keys at one revision. Compare the result between nodes, but not with etcd's."),
    ("`move-leader`, `member remove`, `member promote`",
     "[Change the cluster](../replace-a-node.md). Observers are listed as learners. While another change is in progress, "
     "a request can fail with `Unavailable`; send it again."),
]

MISSING = [
    ("MemberAdd, MemberUpdate", "[`--join`](../replace-a-node.md)"),
    ("Downgrade; Hash", "[`--max-level`](../upgrade.md#roll-back); HashKV"),
    ("Raising an alarm", "Nothing. A member has `NOSPACE` exactly while its storage is full."),
    ("The v2 API, Unix sockets, WebSocket and CORS", "gRPC or the JSON gateway over TCP"),
]

LIMITS = [
    ("The name of a lock or an election", "4,079 bytes, or 4,078 with a negative lease ID"),
    ("A request", "The maximum size of a value, plus 16 KiB"),
    ("DeleteRange", "Any size, but a large one is [not atomic](kv.md#kvdelete_prefix)."),
    ("A Txn, or a DeleteRange with `prev_kv`",
     "[`--etcd-txn-max-mb`](settings.md). With 2 GiB of memory, one request can return 128 MiB, read about 200,000 keys "
     "or delete about 80,000. Every node stalls while it applies a write, so raise `--election-timeout-ms` in proportion."),
    ("A lease",
     "A TTL of 366 days, and 10,000 keys, or [fewer](limits.md#leases-locks-and-elections) if they are longer than 899 "
     "bytes"),
    ("The watches of a node",
     "`--streams-max`. A waiting Lock or Campaign counts as two watches, and an Observe as one. At the limit, Watch fails "
     "with `Unavailable`, so that the client resumes at another node."),
    ("A gRPC connection",
     "16,384 concurrent streams, or fewer on a node with little [memory](../sizing.md#memory); 32 KiB of metadata for "
     "each request"),
    ("The events of one revision in a watch without `fragment`",
     "128 MiB, or a twelfth of the node's memory limit if that is less. Above it, the watch ends as compacted."),
    ("Users and roles",
     "A name has 250 bytes, a user 100 roles, a role 10,000 permissions, and a bcrypt hash a cost of 16. `restore` "
     "reports and leaves out anything above these limits."),
    ("Logins",
     "A node spends at most half of a core on passwords. If 512 logins from one address are waiting, further ones fail "
     "with `too many requests`."),
]

DIFFERENCES = [
    "A watch can start at a revision that has left the event history, provided that it would miss no change. The events "
    "of the current revision remain, without `prev_kv`. If they exceed 256 KiB without their values, the revision "
    "advances by one instead. It also advances after a restore.",
    "A Txn with thousands of tiny nested operations can exceed the decoder's budget. The gateway accepts 10 levels of "
    "transactions.",
    "etcd's check for `duplicate key` misses some conflicts in nested transactions and in deletes of open-ended ranges. "
    "coordd rejects those too.",
    "With `sort_target` but no `sort_order`, etcd sorts only the first keys of a range that has a `limit`. coordd sorts "
    "the whole range.",
    "If a Range inside a Txn has a negative `revision`, coordd reads the current revision. etcd may return a \"compacted\" "
    "error instead.",
    "A node runs at most 64 Puts with `ignore_value` at a time, and fewer if the values are large. Further writes wait.",
    "A Range inside a Txn can read a revision that is above the reported one but already in the log.",
    "Several progress requests may get one notification. A negative `watch_id` or `start_revision` is rejected.",
    "Leases of the native API are visible, but LeaseKeepAlive cannot renew one whose TTL is below a second.",
    "A repeated Lock or Campaign keeps its place and increases its key's `version`. Their errors have specific statuses. "
    "Proclaim ignores the lease ID.",
    "UserList and RoleList also show the native access tokens and policies that the caller may read. AuthStatus has no "
    "`authRevision`.",
    "UserChangePassword also gives a password to a user that was created without one.",
    "Peer URLs have the form `tcp://HOST:PORT`. A member that is down, or has no `--etcd-listen`, may have no client URL.",
    "The gateway ignores `Grpc-Timeout` and all `Grpc-Metadata-*` but `Hasleader`, rejects duplicate field names, and has "
    "the error statuses of etcd 3.4.",
    "The health endpoints ignore `exclude` and `verbose`, and single checks have no URLs. Responses are never compressed.",
    "Sorting by anything but the key inspects the whole range, and fails if the keys exceed the node's [bytes in "
    "flight](limits.md#bounded-resources).",
    "A Watch stream ends with `Unavailable` if its node [cannot keep up](../monitoring.md#health-endpoints), if the "
    "client reads too slowly while memory is short, or if the client loses its permission. As in etcd, watches and lock "
    "waits outlast an outage unless they require a leader. However, a node that may be partitioned ends those of Go, Java "
    "and Node.js clients after 10 s, so that they move to another node.",
    "Progress notifications come every 5 seconds instead of every 10 minutes. After one, `clientv3` 3.4 can receive an "
    "event twice when it reconnects.",
    "`header.revision` is the revision that the watch has reached, so a client can resume from it. A watch from the past "
    "revision 100 is therefore confirmed with 99. Only C++ clients, which need it, get the current revision in that "
    "confirmation.",
    "A waiting Lock or Campaign call fails immediately with `session is expired` if its key is deleted or its lease ends.",
    "A cancelled Lock or Campaign call leaves its key if a `clientv3` mutex or election with the same lease also uses "
    "that key.",
    "A request must arrive within 10 seconds. A node that is short of memory resets streams that have gone unread for 10 "
    "seconds.",
    "A keep-alive stream ends with `Unavailable` if the quorum is lost, or if its requests or responses pile up.",
    "A lease whose ID a client chose has a different ID in the native API and in access rules. Give each client its own "
    "ID: as in etcd, the key of a lock contains the ID, so a late Unlock releases the lock of the next client that chose "
    "it.",
    "The gateway reads the whole body before it responds, so send all watches or keep-alives of a stream at its start. "
    "The gateway and the health endpoints work over HTTP/1.1 and HTTP/2.",
    "A login is valid on every node until the password is set again or the user is deleted. As in etcd, a new password "
    "does not end the user's open watches. To end them, delete the user.",
    "The role `root` covers all keys, users and roles. For etcd's users, Compact needs write permission on all keys, and "
    "LeaseLeases needs that role. Reading the TTL of another user's lease needs read permission on its keys.",
    "`etcd_server_quota_backend_bytes` is the size of the state file plus the free disk space.",
]


def etcd_page() -> str:
    return page(
        "The etcd API",
        paragraph("""This page lists the permissions, limits and minor differences of the etcd API. The
            [guide](../etcd.md) explains how to use it, and has the differences that can affect a program."""),
        "## Permissions", table(("Request", "Permission that it needs"), PERMISSIONS),
        "## Maintenance", table(("Command of etcdctl", "Effect"), MAINTENANCE),
        "## What is not implemented", table(("Feature", "What to use instead"), MISSING),
        "## Limits",
        paragraph("""A request above a limit fails and changes nothing. The
            [limits of keys and values](limits.md#keys-transactions-and-watches) apply too.
            [Per-client limits](../sizing.md#per-client-limits) count each message of a stream as one request, except for lease
            keep-alives."""),
        table(("Item", "Limit"), LIMITS),
        "## Minor differences", bullets(*DIFFERENCES))
