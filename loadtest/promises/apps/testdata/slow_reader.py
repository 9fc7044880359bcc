# SPDX-License-Identifier: Apache-2.0
"""Download at 200 KB/s for $PAUSE seconds. urllib asks that the connection end with the response."""
import os
import sys
import time
import urllib.request

PART, PARTS_A_SECOND = 20_000, 10
size = PART * PARTS_A_SECOND * int(os.environ["PAUSE"])
with urllib.request.urlopen(f"{os.environ['URL']}/data?{size}") as response:
    began, read = time.monotonic(), 0
    while part := response.read(PART):
        read += sys.stdout.buffer.write(part)
        time.sleep(max(0, began + read / PART / PARTS_A_SECOND - time.monotonic()))
if read != size:
    sys.exit(f"the response ended after {read} of {size} bytes")
