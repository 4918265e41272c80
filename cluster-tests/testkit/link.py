"""The network between two regions, 0 and 1, on loopback and without root.

All nodes use the same address for a peer, but only those of the other region must be delayed. So link.c, which is loaded into
each node, routes its connections to the other region through a TCP relay on 127.0.0.2. It needs a C compiler, as the build does.
"""

import asyncio
import contextlib
import subprocess
import threading
import time
from pathlib import Path

_CHUNK_BYTES = 1 << 16
_CHUNKS_IN_FLIGHT_MAX = 1024


class Link:
    """Delays or cuts the connections between the regions. Set `round_trip`, in seconds, at any time."""

    def __init__(self, home: Path, round_trip: float) -> None:
        self.round_trip, self._home = round_trip, home
        for region in "01":
            (home / region).mkdir(parents=True)
        subprocess.run(["cc", "-shared", "-fPIC", "-o", home / "link.so", Path(__file__).with_suffix(".c")], check=True)
        self._is_up = asyncio.Event()
        self._is_up.set()
        self._servers: list[asyncio.Server] = []
        self._connections: set[asyncio.Task[None]] = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def variables(self, region: int) -> dict[str, str]:
        """The environment that puts a process into a region."""
        return {"LD_PRELOAD": str(self._home / "link.so"), "TESTKIT_FAR_PORTS": str(self._home / str(1 - region))}

    def place(self, port: int, region: int) -> None:
        """Puts a server's port into a region."""

        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.create_task(self._connect(port, reader, writer))
            self._connections.add(task)
            task.add_done_callback(self._connections.discard)

        listening = asyncio.start_server(accept, "127.0.0.2", port)
        self._servers.append(asyncio.run_coroutine_threadsafe(listening, self._loop).result())
        (self._home / f"{region}/{port}").touch()

    def cut(self) -> None:
        """Nothing arrives, and no error says so."""
        self._is_up.clear()

    def reconnect(self) -> None:
        """What was sent during the cut arrives late."""
        self._loop.call_soon_threadsafe(self._is_up.set)

    def close(self) -> None:
        async def close() -> None:
            for server in self._servers:
                server.close()
            while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)

        if self._thread.is_alive():
            asyncio.run_coroutine_threadsafe(close(), self._loop).result()
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join()
            self._loop.close()

    async def _connect(self, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.ExitStack() as cleanup, contextlib.suppress(OSError):
            cleanup.callback(writer.close)
            # The handshake of TCP.
            await asyncio.sleep(self.round_trip)
            await self._is_up.wait()
            answers, requests = await asyncio.open_connection("127.0.0.1", port)
            cleanup.callback(requests.close)
            directions = [asyncio.create_task(self._copy(*ends)) for ends in [(reader, requests), (answers, writer)]]
            for direction in directions:
                cleanup.callback(direction.cancel)
            await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(_CHUNKS_IN_FLIGHT_MAX)

        async def receive() -> None:
            with contextlib.suppress(OSError):
                while chunk := await reader.read(_CHUNK_BYTES):
                    await in_flight.put((time.monotonic(), chunk))
            await in_flight.put((time.monotonic(), b""))

        with contextlib.ExitStack() as cleanup, contextlib.suppress(OSError):
            cleanup.callback(asyncio.create_task(receive()).cancel)
            while True:
                sent, chunk = await in_flight.get()
                await asyncio.sleep(sent + self.round_trip / 2 - time.monotonic())
                await self._is_up.wait()
                if not chunk or writer.is_closing():
                    return
                writer.write(chunk)
                await writer.drain()
