"""The policies of `allow_from`, which follow the app's state at synthesis whatever the order of its calls."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from dataclasses import replace
from typing import Final

import cdk8s
import constructs
import jsii

from charts_py.charts.manifests import Manifests, RenderError, current_synthesis, preview, replace_manifests
from charts_py.charts.user_workloads import omitted_paths
from charts_py.contract.labels import INJECT
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.resources.network import clients

_ATTRIBUTE: Final = "_novacron_connections"


class Connection(Manifests):
    """The policies that connect one workload to one component."""

    def __init__(
        self, id: str, workload: cdk8s.ApiObject, region: Region, server: clients.Server, app: _AppConnections
    ) -> None:
        super().__init__(workload.chart, id, [])
        self._workload, self._region, self._server, self._app = workload, region, server, app
        self._workload_path, self._path = workload.node.path, self.node.path
        self._egress: bool | None = None

    @property
    def api_objects(self) -> list[cdk8s.ApiObject]:
        self._app.update(add_sidecars=False)
        return super().api_objects

    def _find(
        self, kind: str, name: str | None = None, namespace: str | None = None
    ) -> list[tuple[ObjectId, cdk8s.ApiObject]]:
        self._app.update(add_sidecars=False)
        return super()._find(kind, name, namespace)

    def _set_policies(self, client: clients.Client, *, egress: bool) -> None:
        replace_manifests(self, clients.manifests(self._region, self._server, client, egress=egress))


def connect(
    workload: cdk8s.ApiObject, region: Region, server: clients.Server, *, egress: bool | None
) -> Connection:
    """Return the connection from a workload to a server, and create it if it is new.

    Raises:
        ClientError: No policy can select the workload's pods. The app is then unchanged.
    """
    client = None
    # A workload that cannot be rendered yet, such as one without containers, is not an error.
    with contextlib.suppress(RenderError):
        client = _read_client(workload, server)
    root = workload.node.root
    if _ATTRIBUTE not in vars(root):
        vars(root)[_ATTRIBUTE] = _AppConnections(root)
    app: _AppConnections = vars(root)[_ATTRIBUTE]
    id = f"allow {workload.node.path} to {server.name}".replace("/", " ")
    connection = workload.chart.node.try_find_child(id)
    if not isinstance(connection, Connection):
        connection = app.connections[id] = Connection(id, workload, region, server, app)
    if egress or connection._egress is None:
        connection._egress = egress
    if client is not None:
        # The caller may want to patch the policies at once.
        connection._set_policies(client, egress=bool(connection._egress))
    return connection


def _read_client(workload: cdk8s.ApiObject, server: clients.Server) -> clients.Client:
    """Read the workload as it is now. Raises ClientError, or RenderError if it is incomplete."""
    return clients.client_of(preview(workload, workload.kind)[0].manifest, server)


@jsii.implements(constructs.IValidation)
class _AppConnections:
    """The connections of one app. A validation is cdk8s's only hook that runs before every synthesis."""

    def __init__(self, root: constructs.IConstruct) -> None:
        self.connections: dict[str, Connection] = {}
        self._root = root
        self._updated_for: object | None = None
        root.node.add_validation(self)

    def validate(self) -> list[str]:
        # cdk8s can validate the whole app again for each chart.
        synthesis = current_synthesis()
        if synthesis is not None and synthesis is self._updated_for:
            return []
        self._updated_for = synthesis
        return self.update(add_sidecars=True)

    def update(self, *, add_sidecars: bool) -> list[str]:
        """Rebuild all policies from the current state of the app, and return the problems."""
        problems = []
        by_connection: dict[Connection, clients.Client] = {}
        for connection in self.connections.values():
            if add_sidecars and connection._workload_path in omitted_paths(self._root):
                replace_manifests(connection, [])
                continue
            try:
                by_connection[connection] = _read_client(connection._workload, connection._server)
            except clients.ClientError as error:
                problems.append(f"[{connection._path}] {error}")
            except RenderError:
                continue  # cdk8s reports the error when it synthesizes the workload.
        if add_sidecars:
            by_connection = _with_sidecars(by_connection)
        own_paths = {connection._path for connection in self.connections.values()}
        try:
            rows = preview(self._root, "NetworkPolicy")
        except RenderError:
            return problems
        policies = [row.manifest for row in rows if row.path.rpartition("/")[0] not in own_paths]
        requests = [(client, connection._egress) for connection, client in by_connection.items()]
        decisions = clients.needs_egress(requests, policies)
        for (connection, client), egress in zip(by_connection.items(), decisions, strict=True):
            connection._set_policies(client, egress=egress)
        return problems


def _with_sidecars(by_connection: Mapping[Connection, clients.Client]) -> dict[Connection, clients.Client]:
    """Request a sidecar for each workload that needs one, and return the clients with that label."""
    labeled = set()
    for connection, client in by_connection.items():
        lacks_sidecar = connection._server.has_sidecar and INJECT not in client.labels
        if lacks_sidecar and connection._workload_path not in labeled:
            labeled.add(connection._workload_path)
            steps = [*clients.template_path(client.workload), "metadata", "labels", INJECT.replace("/", "~1")]
            connection._workload.add_json_patch(cdk8s.JsonPatch.add("/" + "/".join(steps), "true"))
    result = dict(by_connection)
    for connection, client in by_connection.items():
        if connection._workload_path in labeled:
            result[connection] = replace(client, labels={**client.labels, INJECT: "true"})
    return result
