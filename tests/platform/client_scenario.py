"""A team's application reaches its own database, and only with the right name, CA, password and label."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from charts_py.contract import labels, names
from tests.harness.kubectl import Kubectl
from tests.harness.report import Report, check_contains, check_equal
from tests.platform import database, images
from tests.platform.database import TEAM_DATABASE, Client
from tests.platform.external_secrets import decode
from tests.platform.fleet import TEAM_NAMESPACE
from tests.platform.platform import TIMEOUT_SECONDS, Platform, wait_for


def run_clients(platform: Platform, report: Report) -> None:
    kubectl = platform.kubectl
    connected = "add_database: the team's pod writes through the pooler with sslmode=verify-full"
    report.step(connected, lambda: _check_team(kubectl))
    for name, check in (
        ("the shared user verifies the pooler, -rw and -ro, and cannot read the team's table", _check_shared),
        (f"another pod connects only with the label {labels.USES_POSTGRESQL}", _check_label),
        ("after a rotation, the team's new password works and the old one does not", _check_rotation),
    ):
        report.step(name, partial(check, kubectl), needs=connected)
    report.step(
        "without the call, the role cannot log in and its rows stay; with the call, the team has them again",
        partial(_check_removal, platform),
        needs=connected,
    )


def _check_team(kubectl: Kubectl) -> None:
    client = Client.connect(kubectl)
    check_equal("row is stored", True, client.insert() in client.rows())
    owner = client.query("SELECT datdba::regrole FROM pg_database WHERE datname = current_database()")
    check_equal("owner of the database", TEAM_DATABASE, owner)
    # Only verify-full compares the host name, so this error shows that the pod's connections use it.
    pooler = kubectl.get("service", names.POSTGRESQL_POOLER, "-n", names.NAMESPACE)["spec"]["clusterIP"]
    check_contains(
        "does not match host name", client.error("SELECT 1", f"DATABASE_URL=postgresql://{pooler}")
    )


def _check_shared(kubectl: Kubectl) -> None:
    client = Client.connect(kubectl)
    for service, is_replica in (("pooler", "f"), ("rw", "f"), ("ro", "t")):
        answer = client.query("SELECT pg_is_in_recovery()", database.shared_user_url(kubectl, service))
        check_equal(f"{service} is a replica", is_replica, answer)
    in_team_database = f"{database.shared_user_url(kubectl, 'rw')}?dbname={TEAM_DATABASE}"
    check_contains("permission denied", client.error(database.SELECT_ROWS, in_team_database))


@contextmanager
def _other_pod(kubectl: Kubectl, name: str) -> Iterator[Client]:
    """Run a pod with `psql` that does not belong to the team's workload."""
    pod = (name, "-n", TEAM_NAMESPACE)
    kubectl("run", *pod, f"--image={images.POSTGRESQL}", "--command", "--", "sleep", "infinity")
    try:
        kubectl("wait", "pod", *pod, "--for=condition=Ready", "--timeout=-1s", seconds=TIMEOUT_SECONDS)
        yield Client(kubectl=kubectl, pod=name)
    finally:
        kubectl("delete", "pod", *pod, "--now")


def _admit(client: Client, url: str) -> None:
    client.kubectl("label", "pod", client.pod, "-n", TEAM_NAMESPACE, f"{labels.USES_POSTGRESQL}=true")
    wait_for("the labeled pod connects", lambda: not client.error("SELECT 1", url))


def _team_url(kubectl: Kubectl) -> str:
    return f"DATABASE_URL={decode(kubectl.get('secret', 'postgresql-app', '-n', TEAM_NAMESPACE))['uri']}"


def _check_label(kubectl: Kubectl) -> None:
    url = database.shared_user_url(kubectl, "pooler")
    with _other_pod(kubectl, "other") as client:
        check_contains("Connection refused", client.error("SELECT 1", url))
        _admit(client, url)


def _check_rotation(kubectl: Kubectl) -> None:
    old_url = _team_url(kubectl)
    database.rotate_team_password(kubectl)
    check_contains("authentication failed", Client.connect(kubectl).error("SELECT 1", old_url))


def _check_removal(platform: Platform) -> None:
    kubectl = platform.kubectl
    row = Client.connect(kubectl).insert()
    pooled = _team_url(kubectl)
    direct = pooled.replace(names.POSTGRESQL_POOLER, f"{names.POSTGRESQL}-rw")

    # The label keeps this pod's network access, so that only the role can refuse its connections.
    with _other_pod(kubectl, "former") as client:
        _admit(client, pooled)
        check_equal("direct connection", "1", client.query("SELECT 1", direct))
        try:
            _remove_call(platform)
            wait_for("the old password is refused", lambda: client.error("SELECT 1", direct))
            check_contains("password authentication failed", client.error("SELECT 1", direct))
            # PgBouncer's reason depends on its version.
            check_contains("FATAL", client.error("SELECT 1", pooled))

            primary = database.primary(kubectl)
            role = f"SELECT rolcanlogin, rolpassword IS NULL FROM pg_authid WHERE rolname = '{TEAM_DATABASE}'"
            check_equal("can log in, has no password", "f|t", database.admin_query(kubectl, primary, role))
            check_equal("row is still stored", True, row in (database.stored_rows(kubectl, primary) or ()))
        finally:
            platform.fleet.write_app(with_database=True)
            platform.push("Give the team its database again")

        check_equal("the team reads its row", True, row in Client.connect(kubectl).rows())
        check_contains("password authentication failed", client.error("SELECT 1", direct))


def _remove_call(platform: Platform) -> None:
    platform.fleet.write_app(with_database=False)
    platform.push("Remove the team's database")
    if not platform.runs_external_secrets:
        # The real operator's Secrets are deleted with the ExternalSecrets that own them.
        platform.kubectl("delete", "secret", "postgresql.shop.app", "-n", names.NAMESPACE)
        platform.kubectl("delete", "secret", "postgresql-app", "-n", TEAM_NAMESPACE)
