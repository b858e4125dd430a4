"""A TLS client that leaves its records to the test. It calls OpenSSL directly, because Python cannot send a key update."""

import ctypes
import socket
from collections.abc import Callable
from typing import Any

TLS_1_2, TLS_1_3 = 0x303, 0x304
SET_MAX_VERSION = 124
LIBSSL = ctypes.CDLL("libssl.so.3")


def pointer(name: str, *arguments: Any) -> ctypes.c_void_p:
    """Calls a function of OpenSSL that returns a pointer."""
    function = LIBSSL[name]
    function.restype = ctypes.c_void_p
    return ctypes.c_void_p(function(*arguments))


class RecordClient:
    """`encrypt`, `key_update` and `close_notify` return records, which the test sends in that order."""

    def __init__(self, port: int, alpn: bytes = b"", version: int = TLS_1_3) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        context = pointer("SSL_CTX_new", pointer("TLS_client_method"))
        self.tls = pointer("SSL_new", context)
        LIBSSL.SSL_CTX_free(context)
        self.input, self.output = (pointer("BIO_new", pointer("BIO_s_mem")) for _ in range(2))
        self.space = ctypes.create_string_buffer(1 << 16)
        LIBSSL.SSL_set_bio(self.tls, self.input, self.output)
        LIBSSL.SSL_ctrl(self.tls, SET_MAX_VERSION, ctypes.c_long(version), None)
        if alpn:
            LIBSSL.SSL_set_alpn_protos(self.tls, bytes([len(alpn)]) + alpn, len(alpn) + 1)
        while LIBSSL.SSL_connect(self.tls) != 1:
            self.send(self.take_output())
            assert self.fill(), "the handshake has failed"
        self.send(self.take_output())

    def take_output(self) -> bytes:
        """Returns what OpenSSL has written."""
        pieces = []
        while (size := LIBSSL.BIO_read(self.output, self.space, len(self.space))) > 0:
            pieces.append(ctypes.string_at(self.space, size))
        return b"".join(pieces)

    def encrypt(self, data: bytes) -> bytes:
        """Returns one record for each 16 KiB."""
        assert LIBSSL.SSL_write(self.tls, data, len(data)) == len(data)
        return self.take_output()

    def key_update(self, requests_update: bool = True) -> bytes:
        """With `requests_update`, the server must change its keys too."""
        assert LIBSSL.SSL_key_update(self.tls, int(requests_update)) == 1 == LIBSSL.SSL_do_handshake(self.tls)
        return self.take_output()

    def close_notify(self) -> bytes:
        """The socket stays open."""
        LIBSSL.SSL_shutdown(self.tls)
        return self.take_output()

    def send(self, records: bytes) -> None:
        """Bytes that fit into a segment arrive together."""
        self.socket.sendall(records)

    def fill(self) -> bool:
        """Waits for more input. Returns false at its end."""
        try:
            data = self.socket.recv(1 << 16)
        except ConnectionResetError:
            return False
        return bool(data) and LIBSSL.BIO_write(self.input, data, len(data)) > 0

    def receive(self, is_complete: Callable[[bytes], object]) -> list[bytes]:
        """Returns the data of each record, until all of it is complete or the connection ends."""
        records: list[bytes] = []
        while not is_complete(b"".join(records)):
            if (size := LIBSSL.SSL_read(self.tls, self.space, len(self.space))) > 0:
                records.append(ctypes.string_at(self.space, size))
            elif not self.fill():
                break
        return records

    def close(self) -> None:
        """Closes the socket without close_notify."""
        self.socket.close()
        LIBSSL.SSL_free(self.tls)
        LIBSSL.ERR_clear_error()
