"""A link shortener. `PUT /NAME` stores the URL in the body, and `GET /NAME` redirects to it."""

import hmac
import os
import re
import signal
import sys
from functools import cache
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from redis import RedisCluster

URL = re.compile(rb"https?://[!-~]+")
MAX_URL_BYTES = 2048
TIMEOUT_SECONDS = 10
CACHE_SECONDS = 3600


def query(statement: str, *parameters: str) -> tuple[str] | None:
    """Run one statement, and return its first row. PgBouncer pools the connections."""
    with psycopg.connect(os.environ["DATABASE_URL"], connect_timeout=TIMEOUT_SECONDS) as connection:
        cursor = connection.execute(statement, parameters)
        return cursor.fetchone() if cursor.description else None


@cache
def redis() -> RedisCluster:
    options = {"ssl_ca_data": os.environ["REDIS_CA"], "socket_timeout": TIMEOUT_SECONDS}
    return RedisCluster.from_url(os.environ["REDIS_URL"], decode_responses=True, **options)


def find(path: str) -> str | None:
    key = os.environ["PREFIX"] + path  # The Redis user can access only keys with this prefix.
    if url := redis().get(key):
        return url
    row = query("SELECT url FROM links WHERE path = %s", path)
    if row is None:
        return None
    redis().set(key, row[0], ex=CACHE_SECONDS)
    return row[0]


class Handler(BaseHTTPRequestHandler):
    timeout = TIMEOUT_SECONDS

    def do_GET(self) -> None:
        if self.path == "/":
            self.respond(HTTPStatus.OK)
        elif url := find(self.path):
            self.respond(HTTPStatus.FOUND, url)
        else:
            self.respond(HTTPStatus.NOT_FOUND)

    def do_PUT(self) -> None:
        length = self.headers.get("Content-Length", "")
        url = self.rfile.read(int(length)) if length.isdecimal() and int(length) <= MAX_URL_BYTES else b""
        authorization = self.headers.get("Authorization", "")
        insert = "INSERT INTO links VALUES (%s, %s) ON CONFLICT DO NOTHING RETURNING path"
        if not hmac.compare_digest(authorization.encode(), f"Bearer {os.environ['API_TOKEN']}".encode()):
            self.respond(HTTPStatus.UNAUTHORIZED)
        elif not URL.fullmatch(url):
            self.respond(HTTPStatus.BAD_REQUEST)
        else:
            # A link never changes, so the cache is never stale.
            is_new = query(insert, self.path, url.decode())
            self.respond(HTTPStatus.CREATED if is_new else HTTPStatus.CONFLICT)

    def respond(self, status: HTTPStatus, location: str = "") -> None:
        self.send_response(status)
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(f"{location or status.phrase}\n".encode())


if __name__ == "__main__":
    if sys.argv[1:] == ["migrate"]:
        query("CREATE TABLE IF NOT EXISTS links (path text PRIMARY KEY, url text NOT NULL)")
    else:
        signal.signal(
            signal.SIGTERM, lambda *_: sys.exit()
        )  # A container's first process ignores it otherwise.
        ThreadingHTTPServer(("", int(os.environ.get("PORT", "8080"))), Handler).serve_forever()
