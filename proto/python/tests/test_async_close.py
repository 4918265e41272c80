import asyncio
import gc
import threading

import httpx2
import pytest

from holdfast._runtime.asyncio import AsyncioRuntime
from holdfast._settings import Settings


@pytest.mark.parametrize("ending", [asyncio.CancelledError, httpx2.ReadError, RuntimeError])
def test_a_request_that_fails_after_its_caller_has_left_logs_nothing(ending, pki, caplog):
    runtime, started = AsyncioRuntime(Settings(["https://127.0.0.1"], ca_file=pki / "ca.pem")), threading.Event()

    async def request(_client):
        started.set()
        # The first cancellation is the caller's, and is lost. The second comes from closing.
        for _ in range(2):
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                if runtime._is_closed:
                    break
        raise ending("interrupted")

    async def main():
        caller = asyncio.create_task(runtime.call(request))
        await asyncio.to_thread(started.wait)
        caller.cancel()
        await asyncio.wait([caller])
        await runtime.close()

    asyncio.run(main())
    gc.collect()
    assert caplog.text == ""
