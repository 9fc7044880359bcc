# SPDX-License-Identifier: Apache-2.0
"""Download at 200 KB/s for $PAUSE seconds. urllib asks that the connection end with the response."""
import os
import sys
import time
import urllib.request

PART, PARTS_A_SECOND = 20_000, 10
size = PART * PARTS_A_SECOND * int(os.environ["PAUSE"])


def download() -> tuple[bytes, float]:
    """Return the body, and by how many seconds a busy machine has made this program fall behind."""
    with urllib.request.urlopen(f"{os.environ['URL']}/data?{size}") as response:
        began, body, late = time.monotonic(), bytearray(), 0.0
        while part := response.read(PART):
            body += part
            due = began + len(body) / PART / PARTS_A_SECOND
            time.sleep(max(0, due - time.monotonic()))
            late = max(late, time.monotonic() - due)
    return bytes(body), late


for _ in range(3):
    data, behind = download()
    if len(data) == size or behind < 0.2:  # Otherwise it has not read at that speed.
        break
sys.stdout.buffer.write(data)
if len(data) != size:
    sys.exit(f"the response ended after {len(data)} of {size} bytes")
