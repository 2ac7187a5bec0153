"""What the team's pod does with Redis, etcd and its volumes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from tests.platform.database import Client
from tests.platform.fleet import TEAM_NAMESPACE

_REDIS_CLI: Final = 'timeout 5 redis-cli -c --no-auth-warning --cacert /etc/redis/ca.crt -u "$REDIS_URL"'
_SETS: Final = 8
"""The number of Redis keys, which are spread over all masters."""

CACHE_LOOP: Final = f"""
while read -r id; do
  added=$({_REDIS_CLI} sadd {TEAM_NAMESPACE}_app:$((id / 1000 % {_SETS})) $id 2>&1)
  [ "$added" = 1 ] && echo ok || echo failed
done
"""

_ETCD_REQUEST: Final = f"""
import http.client, sys
host = "{names.CONSENSUS_CLIENT}.{names.NAMESPACE}.svc"
connection = http.client.HTTPConnection(host, {ports.CONSENSUS_HTTP.number})
connection.request(sys.argv[1], f"/v1/keys/{{sys.argv[2]}}", sys.argv[3])
response = connection.getresponse()
print(response.status, response.read().decode())
"""


@dataclass(frozen=True, kw_only=True)
class Cache(Client):
    """The same pod as a client of Redis. Its rows are the members of its sets."""

    def command(self, *words: str) -> str:
        return in_pod(self, "sh", "-c", f'{_REDIS_CLI} "$@"', "redis-cli", *words)

    def rows(self) -> set[int]:
        members = [self.command("smembers", f"{TEAM_NAMESPACE}_app:{number}") for number in range(_SETS)]
        return set(map(int, " ".join(members).split()))


def in_pod(client: Client, *command: str) -> str:
    return client.kubectl("exec", client.pod, "-n", TEAM_NAMESPACE, "--", *command).strip()


def etcd_request(client: Client, method: str, key: str, value: str = "") -> str:
    """Return the status code and the body of the response."""
    return in_pod(client, "python3", "-c", _ETCD_REQUEST, method, key, value)
