"""The base classes of the two clients. The generated stub _calls.pyi gives `call` one overload for each operation."""


class BlockingCalls:
    def call(self, operation, arguments=None, *, timeout=None, idempotency_key=None, fence=None):
        """Calls any operation of the API by name, with retries and failover. Durations are seconds or timedeltas."""
        return self._call(operation, arguments or {}, timeout, idempotency_key, fence)


class AsyncCalls:
    async def call(self, operation, arguments=None, *, timeout=None, idempotency_key=None, fence=None):
        """Calls any operation of the API by name, with retries and failover. Durations are seconds or timedeltas."""
        return await self._call(operation, arguments or {}, timeout, idempotency_key, fence)
