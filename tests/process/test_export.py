"""coordd export and import copy keys exactly, and notice input that is invalid or incomplete."""

import base64
import gzip
import json
import subprocess
from urllib.parse import quote

import pytest

from tests.support.client import ended

KEY_MAX, VALUE_MAX = 4096, 1536 * 1024


def path_of(key):
    return "/v1/kv/" + quote(key, safe="")


def raw(field):
    return field.encode() if isinstance(field, str) else base64.b64decode(field["base64"])


def keys_in(export):
    return {raw(line["key"]): raw(line["value"]) for line in map(json.loads, export.splitlines()[1:-1])}


def lines_of(keys):
    return "".join(json.dumps({"key": {"base64": base64.b64encode(key).decode()}, "value": value.decode()}) + "\n"
                   for key, value in keys.items()).encode()


@pytest.fixture
def export(client):
    def run(*arguments):
        code, out, error = ended(client("export", *arguments, text=False))
        assert code == 0, error
        return out
    return run


@pytest.fixture
def load(client):
    def run(data, *arguments, **options):
        process = client("import", *arguments, stdin=subprocess.PIPE, text=False, **options)
        out, error = process.communicate(data, timeout=120)
        return process.returncode, out.decode(), error.decode()
    return run


def test_any_key_and_value_is_restored(node, client, export, tmp_path):
    keys = {b"a\0b": bytes(range(256)), b"empty": b"", "é/😀\n".encode(): '"\\\r\n\x85\u2028'.encode(), b"..": b"\xfe" * VALUE_MAX,
            b"\xff" * KEY_MAX: b"\1" * VALUE_MAX, b"\xff" * (KEY_MAX - 1): b"x" * VALUE_MAX, b"\1" * KEY_MAX: b"small"}
    revision = max(node.request("PUT", path_of(key), value)[2]["revision"] for key, value in keys.items())
    assert node.request("DELETE", "/v1/kv?from=%00")[2]["deleted"] == len(keys)
    (tmp_path / "file").write_bytes(export("", "--at", revision))
    assert ended(client("import", "file")) == (0, "imported 7 keys\n", "")
    assert keys_in(export("")) == keys
    assert len(keys_in(export("\udcff" * (KEY_MAX - 1)))) == 2


def test_all_pages_have_one_revision_and_a_failure_is_noticed(node, client, load):
    keys = {b"k/\xff%04d" % number: b"v" * 200 for number in range(2100)}
    assert load(lines_of(keys)) == (0, "imported 2100 keys\n", "")
    assert len(ended(client("list", "k/", "--json"))[1].splitlines()) == len(keys), "the cursor is not UTF-8"
    with open("/dev/full", "wb") as full:
        code, _, error = ended(client("export", "k/", stdout=full))
    assert code == 1 and "No space left" in error
    # A page is larger than a pipe's buffer, so both exports stop within their first page.
    whole, broken = (client("export", "k/", text=False) for _ in range(2))
    assert whole.stdout.peek(1) and broken.stdout.peek(1)
    assert node.request("DELETE", "/v1/kv?prefix=k/")[0] == 200
    assert keys_in(whole.stdout.read()) == keys
    node.kill9()
    part = broken.stdout.read()
    assert broken.wait(120) == 3
    assert "line 1001: the export is incomplete" in load(part)[2]


def test_files_as_people_save_them(node, export, load):
    keys = {"é".encode(): "€😀\u0a0d".encode(), b"b": b"2"}
    assert load(lines_of({b"b": b"replaced"}) + lines_of(keys))[0] == 0
    text = export("").decode()
    for data in [*((mark + text.replace("\n", "\r\n")).encode(encoding)
                   for mark, encoding in (("", "utf-8"), ("", "utf-8-sig"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be"))),
                 text.replace("\n", "\r").encode(), ("\n" + text.replace("\n", " \n\t\n ")).encode(), text.strip().encode(),
                 text.encode("utf-8-sig") * 2]:
        assert node.request("DELETE", "/v1/kv?from=%00")[2]["deleted"] == 2
        assert load(data)[0] == 0 and keys_in(export("")) == keys, data


def test_an_export_of_consul(node, export, load):
    keys = {b"app/": b"", b"app/mode": b"blue", b"app/blob": bytes(range(256))}
    items = [{"key": key.decode(), "flags": 0, "value": base64.b64encode(value).decode()} for key, value in keys.items()]
    text = json.dumps(items, indent="\t") + "\n"
    for data, cause in [(text.replace('"Ymx1ZQ=="', '"blue!"'), "line 7: value must be base64"),
                        (text.replace('0,\n\t\t"value": "Y', '42,\n\t\t"value": "Y'), "line 7: coordd cannot store"),
                        (text[:text.index("app/blob")], "line 13: the array"), ('[{"key":"a","value":"YQ=="}]', "jq -c")]:
        code, _, error = load(data.encode())
        assert code == 2 and cause in error and not keys_in(export("")), error
    for data in text.encode(), text.replace("\n", "\r\n").encode("utf-16"), json.dumps(items).encode(), \
            "\n".join(map(json.dumps, items)).encode():
        assert load(data) == (0, "imported 3 keys\n", "") and keys_in(export("")) == keys
        node.request("DELETE", "/v1/kv?prefix=app/")


def test_bad_input_writes_nothing(export, load):
    good = lines_of({b"%d" % number: b"v" for number in range(200)}).replace(b"\n", b"\r\n")
    first = b'{"coordd_export":1}\n'
    cases = [(good + line, "line 201: " + cause) for line, cause in [
        (b'{"key":"a","val', "the line"), (b"[]", "an array"), (b'{"key":"a"}', "value is missing"),
        (b'{"key":"a","value":null}', "value is missing"), (b'{"key":"","value":""}', "key is empty"),
        (b'{"key":"a","value":1}', "value must be a string"), (b'{"key":{"base64":"?"},"value":""}', "key must be a string"),
        (b'{"key":"a","value":"","ttl":"5s"}', 'unknown field "ttl"'), (b'{"key":"\xe9","value":""}', "byte 9 is not UTF-8"),
        (b'{"key":"a","value":"","expires_in_ms":-1}', "expires_in_ms"), (b'{"coordd_export":2}', "coordd_export must be"),
        (lines_of({b"k" * (KEY_MAX + 1): b""}), "key has"), (lines_of({b"k": b"v" * (VALUE_MAX + 1)}), "value has"),
        (b"x" * 7 * VALUE_MAX, "the line is too long"), (b'{"exported_keys":200}', "the beginning")]]
    for data, cause in [*cases, (b"", "empty"), (first + good, "incomplete"), (first + good + first, "incomplete"),
                        (first + good + b'{"exported_keys":201}', "the file has 200"), (gzip.compress(good), "gunzip"),
                        (good.decode().encode("utf-32"), "UTF-32"), (good.decode().encode("utf-16")[:-1], "within a UTF-16"),
                        (b"\xff\xfe\x00\xd8{\0", "surrogate"), (good.decode().encode("utf-16-le"), "without a byte order mark")]:
        code, out, error = load(data)
        assert (code, out) == (2, "") and cause in error, (cause, error)
    assert "cannot read missing" in load(b"", "missing")[2]
    assert "set TMPDIR" in load(good, environment={"TMPDIR": "missing"})[2]
    assert not keys_in(export(""))


@pytest.mark.parametrize("size", [1, VALUE_MAX])
def test_a_key_with_a_lease_never_becomes_permanent_or_loses_its_lease(node, export, load, size):
    put = {key: node.request("PUT", f"/v1/kv/{key}?ttl=1h", "v" * size)[2] for key in ("ended", "kept", "restored")}
    node.request("DELETE", "/v1/kv/ended")
    data = export("", "--at", put["restored"]["revision"])
    node.request("DELETE", "/v1/kv/restored")
    assert load(data) == (0, "imported 3 keys\n", "")
    keys = node.request("GET", "/v1/kv?keys_only=true")[2]["keys"]
    assert keys[1]["lease"] == put["kept"]["lease"]
    assert [3_000_000 < key["expires_in_ms"] <= 3_600_000 for key in keys] == [True] * 3
    node.request("PUT", "/v1/kv/kept?ttl=1h", "newer")
    code, out, error = load(data)
    assert (code, out) == (1, "imported 2 keys\n") and "skipped 1 key, first at line 3" in error
    assert keys_in(export("kept")) == {b"kept": b"newer"}


def test_any_remaining_time_can_be_imported(load):
    times = [None, 9 * 10**12, 1] + [10**6] * 200
    data = "\n".join(json.dumps({"key": str(i), "value": "", "lease": "L1", "expires_in_ms": ms})
                     for i, ms in enumerate(times)).encode()
    code, out, error = load(data)
    assert (code, out) == (1, "imported 202 keys\n") and "pass --ttl" in error and "shortened the TTL of 1 key" in error
    assert load(data, "--ttl", "1h")[:2] == (0, "imported 203 keys\n")


def test_a_rejected_import_names_the_line_and_can_be_repeated(node, export, load):
    keys = {b"%d" % number: b"v" for number in range(130)}
    assert node.request("PUT", "/v1/guards/129?lock=deploy")[0] == 201
    code, out, error = load(lines_of(keys))
    assert (code, out) == (1, "imported 128 keys\n") and "line 130" in error and "--fence" in error
    token = node.request("POST", "/v1/locks/deploy/acquire?ttl=10m")[2]["token"]
    assert load(lines_of(keys), "--fence", f"deploy:{token}")[0] == 0
    assert keys_in(export("")) == keys
