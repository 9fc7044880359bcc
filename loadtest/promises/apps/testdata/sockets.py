# SPDX-License-Identifier: Apache-2.0
"""Usage: sockets.py server PORT, or sockets.py FLOW. A server and its clients, with the library websockets."""
import asyncio
import os
import pathlib
import sys
import time

from websockets.asyncio.client import connect
from websockets.asyncio.server import serve

# Without pings, an idle connection is really silent.
OPTIONS = {"ping_interval": None, "max_size": None, "max_queue": 1, "compression": None, "open_timeout": 60}
PAUSE, DATA, out = float(os.environ["PAUSE"]), pathlib.Path(os.environ["DATA"]), sys.stdout.buffer


async def answer(socket):
    if socket.request.path == "/stalled":
        socket.transport.pause_reading()
        await asyncio.sleep(PAUSE)
        socket.transport.resume_reading()
    async for message in socket:
        if message == b"dismiss me":
            await socket.close(4000, "dismissed")
        else:
            await socket.send(message)


async def server(port):
    async with serve(answer, "127.0.0.1", int(port), **OPTIONS) as running:
        await running.serve_forever()


async def exchange(socket, message):
    await socket.send(message)
    out.write(await socket.recv())


async def time_the_end(socket, end):
    began = time.monotonic()
    await end
    pathlib.Path("took").write_text(f"{time.monotonic() - began:.3f}s")
    out.write(f"{socket.close_code} {socket.close_reason}".encode())


async def greet(socket):
    await exchange(socket, b"hello")


async def echo(socket):
    for n in range(100):
        await exchange(socket, bytes(n))
    await exchange(socket, DATA.read_bytes())


async def close(socket):
    await greet(socket)
    await time_the_end(socket, socket.close())


async def dismissed(socket):
    await socket.send(b"dismiss me")
    await time_the_end(socket, socket.wait_closed())


async def idle(socket):
    await greet(socket)
    await asyncio.sleep(PAUSE)
    await greet(socket)


async def stalled(socket):
    await exchange(socket, DATA.read_bytes())


async def client(flow):
    socket = await connect(f"wss://localhost:{os.environ['PORT']}/{flow}", **OPTIONS)
    await globals()[flow](socket)
    socket.transport.abort()  # The close has flows of its own.


asyncio.run(server(sys.argv[2]) if sys.argv[1] == "server" else client(sys.argv[1]))
