"""How the asyncio library behaves when a server closes a connection at an awkward moment. Proxies do that more than nodes."""

import asyncio
import importlib
import json
import socket
import ssl
import sys

import pytest

from tests.clients.drivers.register_python import LIBRARY
from tests.support.authority import Authority

sys.path.insert(0, str(LIBRARY))
coordd = importlib.import_module("coordd")
aio = importlib.import_module("coordd.aio")

HEAD = b"HTTP/1.1 200 OK\r\nCoord-Node: n1\r\nConnection: close\r\n"
PATIENCE = 60


class Server:
    """A blocking server. While a test calls it directly, the client's event loop stands still and its input piles up."""

    def __init__(self, listener, context, ca):
        self.listener, self.context = listener, context
        self.client = aio.Client(f"{'https' if context else 'http'}://127.0.0.1:{listener.getsockname()[1]}", ca=ca)

    def accept(self):
        connection = self.listener.accept()[0]
        connection.settimeout(PATIENCE)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.context:
            connection = self.context.wrap_socket(connection, server_side=True)
        assert connection.recv(65536).endswith(b"\r\n\r\n")
        return connection

    async def next_request(self):
        return await asyncio.to_thread(self.accept)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("tls"), "ca")
    made.server = made.certificate("server", names="IP:127.0.0.1")
    return made


@pytest.fixture(params=["plain", "tls"])
def server(request, authority):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.server)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE)
        yield Server(listener, context, str(authority.ca)) if request.param == "tls" else Server(listener, None, None)


async def iterations(count):
    for _ in range(count):
        await asyncio.sleep(0)


def event(revision, size=0):
    return json.dumps({"type": "put", "path": "/kv/k", "revision": revision, "data": "x" * size, "more": False}).encode() + b"\n"


def test_everything_before_a_close_reaches_a_busy_reader(server, monkeypatch):
    """More than one buffer of data is pending when the connection closes. The watch then reconnects without a timeout."""
    monkeypatch.setattr(coordd._streams, "SILENCE_LIMIT", 10 * PATIENCE)

    async def main():
        async with server.client as c, asyncio.timeout(PATIENCE):
            watch = aiter(c.watch(prefix="/kv/"))
            batch = asyncio.ensure_future(anext(watch))
            with await server.next_request() as connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 200_000)
                connection.sendall(HEAD + b"\r\n" + event(1))
                assert (await batch).revision == 1
                connection.sendall(event(2))
                await iterations(10)
                connection.sendall(event(3, 100_000))
            await iterations(100)
            assert [(await anext(watch)).revision for _ in range(2)] == [2, 3]
            batch = asyncio.ensure_future(anext(watch))
            with await server.next_request() as connection:
                connection.sendall(HEAD + b"\r\n" + event(4))
                assert (await batch).revision == 4
            await watch.aclose()
    asyncio.run(main())


def test_a_close_while_the_end_of_a_request_is_written():
    """The last bytes leave in the same iteration of the event loop in which the end of the stream arrives."""
    async def main():
        ours, theirs = socket.socketpair()
        connection = coordd._connection.PlainConnection(memoryview(bytearray(100)))
        with theirs:
            await asyncio.get_running_loop().create_connection(lambda: connection, sock=ours)
            while not connection.transport.get_write_buffer_size():
                connection.transport.write(bytes(4096))
            theirs.recv(10_000_000)
            theirs.shutdown(socket.SHUT_WR)
            assert await connection.read() == b""
            connection.abort()
    asyncio.run(main())
