"""The construct that holds a team's credentials, and the one function that gives them to a workload."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import cdk8s

from charts_py.charts.component import BuiltIn
from charts_py.charts.connectable import Connectable
from charts_py.charts.manifests import Manifests, MissingObjectError
from charts_py.charts.user_workloads import inject, label_pods, namespace_of
from charts_py.contract.manifest import Manifest
from charts_py.resources.credentials.accounts import Account, secret_keys
from charts_py.resources.credentials.injection import Injection


class Credentials(Manifests):
    """A Secret for a team's workloads. `add_database`, `add_user` and `add_secret` return it."""

    secret_name: str
    """The Secret in the workload's namespace. For a database or a Redis user, it has `host`, `port`,
    `username`, `password`, `uri` and `ca.crt`."""
    username: str
    """`NAMESPACE_NAME`. It is also the name of the database, or the prefix of the keys followed by `:`."""


def add_account(
    component: BuiltIn,
    workload: cdk8s.ApiObject,
    name: str,
    resources: Callable[[Account], list[Manifest]],
    *,
    env: Mapping[str, str] | None,
    mount: str | None,
    containers: Sequence[str] | None,
    defaults: Mapping[str, str] | None = None,
    is_read_only: bool = False,
    migrations: Sequence[str] = (),
) -> Credentials:
    """Give a workload an account in `component`, and return it. A chart's workloads share one by its name.

    `Injection` describes the keyword arguments.
    """
    if isinstance(component, Connectable):
        label_pods(workload)
        component.allow_from(workload)
    if component.region.secrets is None:
        raise MissingObjectError(
            f"cannot add credentials from {component.node.path}: the External Secrets Operator delivers "
            f"them, so set `secrets` for {component.region.path} in the fleet file"
        )
    namespace = namespace_of(workload)
    if not namespace:
        raise ValueError(f"{workload.node.path} has no namespace. Set one on the workload or on its chart")

    account = Account(service=component.NAME, namespace=namespace, name=name)
    manifests = resources(account)
    keys = secret_keys(account, manifests)
    request = Injection(
        secret=account.secret_name,
        env=dict(env or {}),
        all_keys=not keys and env is None and mount is None,
        mount=mount,
        defaults=defaults or {},
        containers=containers,
        is_read_only=is_read_only,
        migrations=migrations,
    )
    for variable, key in request.env.items():
        if keys and key not in keys:
            raise ValueError(f"env[{variable!r}] must be a key of {account.secret_name}: {', '.join(keys)}")
    inject(workload, request)

    construct = workload.chart.node.try_find_child(account.platform_name)
    if not isinstance(construct, Credentials):
        construct = Credentials(workload.chart, account.platform_name, manifests)
        construct.secret_name, construct.username = account.secret_name, account.username
    return construct
