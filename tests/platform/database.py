"""Inspect a region's PostgreSQL as an administrator, and use it as a team's application does."""

from __future__ import annotations

import itertools
import os
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import names
from tests.harness.background import background
from tests.harness.kubectl import CommandError, Kubectl, Object, is_ready
from tests.harness.report import CheckError
from tests.harness.toolchain import BINARIES
from tests.platform import external_secrets, guides
from tests.platform.fleet import TEAM_NAMESPACE
from tests.platform.platform import TIMEOUT_SECONDS, pod_problems, wait_for

CLUSTER: Final = ("cluster.postgresql.cnpg.io", names.POSTGRESQL, "-n", names.NAMESPACE)
TEAM_DATABASE: Final = f"{TEAM_NAMESPACE}_app"
CREATE_TABLE: Final = "CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY)"
SELECT_ROWS: Final = "SELECT id FROM orders"

_NEXT_SECOND: Final = """
SELECT to_char(date_trunc('second', now() AT TIME ZONE 'UTC') + '1s', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
  pg_sleep(1)
"""

_WRITE_LOOP: Final = """
while read -r id; do
  timeout 5 psql "$DATABASE_URL" -qc "INSERT INTO orders VALUES ($id)" 2>/dev/null && echo ok || echo failed
done
"""
"""Commits each ID on its own connection, and gives up after five seconds, as an application would."""


def run_guide(kubectl: Kubectl, substring: str) -> None:
    """Run the command of the PostgreSQL guide that contains `substring`."""
    kubectl.shell(guides.command("postgresql", substring), seconds=TIMEOUT_SECONDS)


def instances(kubectl: Kubectl) -> list[Object]:
    return kubectl.items("pods", "-n", names.NAMESPACE, "-l", "cnpg.io/podRole=instance")


def primary(kubectl: Kubectl) -> str:
    """Return the name of the primary's pod."""
    return str(kubectl.get(*CLUSTER)["status"]["currentPrimary"])


def primary_node(kubectl: Kubectl) -> str:
    return str(kubectl.get("pod", primary(kubectl), "-n", names.NAMESPACE)["spec"]["nodeName"])


def admin_query(kubectl: Kubectl, pod: str, sql: str) -> str:
    """Run a statement as the superuser, in the team's database on one instance."""
    in_pod = ("exec", pod, "-n", names.NAMESPACE, "-c", "postgres", "--")
    return kubectl(*in_pod, "psql", TEAM_DATABASE, "-qAtc", sql).strip()


def stored_rows(kubectl: Kubectl, pod: str) -> set[int] | None:
    """Return the team's rows on one instance, or None if that instance cannot be queried yet."""
    try:
        return _parse_rows(admin_query(kubectl, pod, SELECT_ROWS))
    except CommandError:
        return None


def wait_until_healthy(kubectl: Kubectl) -> None:
    def healthy() -> bool:
        cluster = kubectl.get(*CLUSTER)
        all_ready = cluster["status"].get("readyInstances") == cluster["spec"]["instances"]
        return is_ready(cluster) and all_ready

    wait_for("PostgreSQL is healthy", healthy, lambda: kubectl("get", *CLUSTER) + pod_problems(kubectl))


def completed_backups(kubectl: Kubectl) -> list[Object]:
    """Return the base backups of the current Cluster."""
    created = kubectl.get(*CLUSTER)["metadata"]["creationTimestamp"]
    backups = []
    for backup in kubectl.items("backups.postgresql.cnpg.io", "-n", names.NAMESPACE):
        status = backup.get("status", {})
        if status.get("phase") == "completed" and status["stoppedAt"] >= created:
            backups.append(backup)
    return backups


def _parse_rows(output: str) -> set[int]:
    return set(map(int, output.split()))


@dataclass(frozen=True, kw_only=True)
class Client:
    """A pod of the team's workload. It connects with the variables that the guide's example gives it."""

    kubectl: Kubectl
    pod: str

    @classmethod
    def connect(cls, kubectl: Kubectl, *, avoid_node: str = "") -> Client:
        """Return a Ready pod when it can write to the database. Create the table if necessary."""

        def find() -> Client | None:
            for pod in kubectl.items("pods", "-n", TEAM_NAMESPACE, "-l", "cdk8s.io/metadata.addr"):
                is_usable = is_ready(pod) and "deletionTimestamp" not in pod["metadata"]
                if is_usable and pod["spec"]["nodeName"] != avoid_node:
                    return cls(kubectl=kubectl, pod=pod["metadata"]["name"])
            return None

        client = wait_for("the team has a Ready pod", find, lambda: pod_problems(kubectl))
        wait_for(
            "the team can write", lambda: not client.error(CREATE_TABLE), lambda: client.error(CREATE_TABLE)
        )
        return client

    def query(self, sql: str, *variables: str) -> str:
        """Run a statement. `variables` override environment variables of the pod, as `NAME=VALUE`."""
        in_pod = ("exec", self.pod, "-n", TEAM_NAMESPACE, "--", "env", *variables)
        return self.kubectl(*in_pod, "sh", "-c", 'timeout 30 psql "$DATABASE_URL" -qAtc "$0"', sql).strip()

    def error(self, sql: str, *variables: str) -> str:
        """Run a statement, and return its error message, or "" if it succeeds."""
        try:
            self.query(sql, *variables)
        except CommandError as error:
            return str(error)
        return ""

    def insert(self) -> int:
        """Commit one row, and return its ID."""
        row = time.time_ns()
        self.query(f"INSERT INTO orders VALUES ({row})")
        return row

    def restore_target(self) -> str:
        """Return a time after every earlier commit, and before every later one."""
        return self.query(_NEXT_SECOND).partition("|")[0]

    def rows(self) -> set[int]:
        return _parse_rows(self.query(SELECT_ROWS))


def rotate_team_password(kubectl: Kubectl) -> None:
    """Follow the guide: delete the password's Secret, wait for the team's copy, and restart the pods."""
    run_guide(kubectl, "delete secret postgresql.shop.app")
    external_secrets.reconcile(kubectl)
    kubectl("delete", "pods", "--all", "-n", TEAM_NAMESPACE)


def shared_user_url(kubectl: Kubectl, service: str) -> str:
    """Return the variable with which a client connects to a Service as the user of the shared database."""
    secret = kubectl.get("secret", f"{names.POSTGRESQL}-app", "-n", names.NAMESPACE)
    data = external_secrets.decode(secret)
    host = f"{names.POSTGRESQL}-{service}.{names.NAMESPACE}.svc"
    return f"DATABASE_URL=postgresql://{data['username']}:{data['password']}@{host}/{data['dbname']}"


@dataclass(kw_only=True)
class Writes:
    """The rows that a writer has committed, with the time at which PostgreSQL confirmed each."""

    confirmed: dict[int, float] = field(default_factory=dict)

    def wait_for_more(self, count: int = 10) -> None:
        total = len(self.confirmed) + count
        wait_for(f"{count} more rows are confirmed", lambda: len(self.confirmed) >= total)

    def longest_pause(self) -> float:
        """Return the longest time between two confirmed rows, in seconds."""
        return max(later - earlier for earlier, later in itertools.pairwise(self.confirmed.values()))

    def check_none_lost(self, client: Client) -> None:
        confirmed = set(self.confirmed)
        lost = confirmed - client.rows()
        if lost:
            raise CheckError(f"{len(lost)} of {len(confirmed)} confirmed rows are missing")


@contextmanager
def writing(client: Client, script: str = _WRITE_LOOP, *, interval: float = 0.3) -> Iterator[Writes]:
    """Commit one row after another during the block. `script` answers each ID with `ok` or `failed`."""
    writes = Writes()
    command = [BINARIES / "kubectl", "exec", "-i", client.pod, "-n", TEAM_NAMESPACE, "--"]

    def write(stop: threading.Event) -> None:
        with subprocess.Popen(
            [*command, "sh", "-c", script],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={**os.environ, **client.kubectl.environment},
            text=True,
        ) as loop:
            assert loop.stdin and loop.stdout
            while not stop.wait(interval):
                row = time.time_ns()
                print(row, file=loop.stdin, flush=True)
                if loop.stdout.readline() == "ok\n":
                    writes.confirmed[row] = time.monotonic()
            loop.communicate()

    with background(write):
        writes.wait_for_more()
        yield writes
