# SPDX-License-Identifier: Apache-2.0
"""An application for gunicorn: /events?SECONDS, /digest of an upload, and /data?BYTES."""
import hashlib
import os
import time


def events(pause):
    yield b"data: first\n\n"
    time.sleep(pause)
    yield b"data: second\n\n"


def application(request, respond):
    path, query = request["PATH_INFO"], request["QUERY_STRING"]
    if path == "/events":
        respond("200 OK", [("Content-Type", "text/event-stream")])
        return events(float(query))
    if path == "/digest":
        body = hashlib.sha256(request["wsgi.input"].read()).hexdigest().encode()
    else:
        with open(os.environ["DATA"], "rb") as data:
            body = data.read(int(query or -1))
    respond("200 OK", [("Content-Length", str(len(body)))])
    return [body]
