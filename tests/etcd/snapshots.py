"""Saves and restores snapshots of etcd, and builds those that a healthy etcd rarely writes.

`python3 -m tests.etcd.snapshots` rewrites the seeds of the fuzzer."""

import hashlib
import shutil
import struct
import subprocess

from tests.etcd.servers import environment_without_etcd_settings
from tests.support.node import TOP, binary

PAGE = 512
BRANCH, LEAF = 1, 2


def save(server, file, *flags):
    subprocess.run(["etcdctl", "--endpoints", server.etcd_url, *flags, "snapshot", "save", file], check=True, timeout=120,
                   env=environment_without_etcd_settings())
    return file


def restore(file, data, name="n1", code=0):
    """Returns the output of `coordd restore`."""
    done = subprocess.run([binary(), "restore", file, "--data-dir", data, "--name", name], capture_output=True, text=True,
                          timeout=300)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def convert(backup, file, code=0, to="etcd"):
    """Returns the output of `coordd convert`."""
    done = subprocess.run([binary(), "convert", backup, file, "--to", to], capture_output=True, text=True, timeout=300)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def restore_for_etcd(file, data, *flags):
    """`status` checks the structure of the file, and `restore` its hash. In etcd 3.4, etcdctl has these commands."""
    for arguments in ["status"], ["restore", "--data-dir", data, *flags]:
        subprocess.run([shutil.which("etcdutl") or "etcdctl", "snapshot", *arguments, file], check=True, timeout=120,
                       env=environment_without_etcd_settings())


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*values):
    """Encodes the values as the protobuf fields 1, 2 and so on."""
    return b"".join(varint(n << 3) + varint(value % 2**64) if isinstance(value, int) else
                    varint(n << 3 | 2) + varint(len(value)) + value for n, value in enumerate(values, 1) if value)


def revision(main, sub=0):
    return struct.pack(">QcQ", main, b"_", sub)


def put(at, key, value=b"v", created=None, version=1, lease=0, sub=0):
    return revision(at, sub), message(key, created or at, at, version, value, lease)


def delete(at, key, sub=0):
    return revision(at, sub) + b"t", message(key)


def node(number, kind, items):
    """`items` are pairs of a key and either a value or the number of a page."""
    elements, data = b"", b""
    for i, (key, value) in enumerate(items):
        offset = 16 * (len(items) - i) + len(data)
        elements += (struct.pack("<4I", 0, offset, len(key), len(value)) if kind == LEAF else
                     struct.pack("<IIQ", offset, len(key), value))
        data += key + value if kind == LEAF else key
    return struct.pack("<QHHI", number, kind, len(items), (15 + len(elements + data)) // PAGE) + elements + data


def padded(data):
    return data + bytes(-len(data) % PAGE)


def database(changes, leases=(), compacted=0, per_page=200, **buckets):
    """Returns a bbolt file. The changes are in leaves from page 2 on, below one branch. Other buckets are inline."""
    file = bytearray(2 * PAGE)

    def add(kind, items):
        number = len(file) // PAGE
        file.extend(padded(node(number, kind, items)))
        return number

    keys = add(BRANCH, [(changes[i][0], add(LEAF, changes[i:i + per_page])) for i in range(0, len(changes), per_page)])
    buckets = {"meta": [(b"scheduledCompactRev", revision(compacted))],
               "lease": sorted((struct.pack(">q", lease), message(lease, 3600)) for lease in leases)} | buckets
    top = [(name.encode(), bytes(16) + node(0, LEAF, items)) for name, items in buckets.items() if items is not None]
    root = add(LEAF, sorted([*top, (b"key", struct.pack("<QQ", keys, 0))]))
    meta, checksum = struct.pack("<4I5Q", 0xed0cdaed, 2, PAGE, 0, root, 0, 0, len(file) // PAGE, 1), 0xcbf29ce484222325
    for byte in meta:
        checksum = (checksum ^ byte) * 0x100000001b3 % 2**64
    file[16:80] = meta + struct.pack("<Q", checksum)
    return bytes(file)


def with_hash(data):
    return padded(data) + hashlib.sha256(padded(data)).digest()


HISTORY = [put(3, b"a", created=2, version=2, lease=7), put(4, b"b", lease=9), put(5, b"a", created=2, version=3),
           delete(6, b"b"), put(8, b"b", lease=-1), put(8, b"c", lease=7, sub=1), delete(9, b"a"),
           put(10, b"c", created=8, version=2, lease=-1)]
ACCESS = {"auth": [(b"authEnabled", b"\1")], "authUsers": [(b"eve\x1b[2J\n", message(b"eve", b"hash", b"app"))],
          "authRoles": [(b"app", message(b"app", message(2, b"a", b"c")))]}

if __name__ == "__main__":
    for floor in 0, 3, 7:
        (TOP / f"tests/fuzz/seeds-etcd_snapshot/compacted-{floor}").write_bytes(database(HISTORY, [7, -1], floor, 4, **ACCESS))
