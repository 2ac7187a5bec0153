"""`allow_from`: opens a component to the pods of a user's workload."""

from __future__ import annotations

import constructs

from charts_py.charts.component import BuiltIn
from charts_py.charts.connections import connect
from charts_py.charts.manifests import Manifests, MissingObjectError
from charts_py.charts.user_workloads import workload_of
from charts_py.resources.network import clients


class Connectable(BuiltIn):
    """A component that your own pods can connect to."""

    def allow_from(self, workload: constructs.IConstruct, *, egress: bool | None = None) -> Manifests:
        """Allow the pods of a workload to connect to this component.

        This adds a NetworkPolicy to the workload's chart. If the component is in the service mesh, it also
        adds an AuthorizationPolicy for the workload's ServiceAccount and requests a sidecar for its pods.
        The pods still need their own credentials, such as an API token or a database password.

        The order of calls does not matter: the policies use the workload's labels and ServiceAccount at
        synthesis.

        Args:
            workload: A cdk8s-plus workload, the `ApiObject` of a Pod or of an object with a pod template, or
                a construct with one workload, such as a `cdk8s.Helm`.
            egress: Whether to add an egress NetworkPolicy for this connection and for DNS. By default, it
                is added only if a NetworkPolicy in the app restricts the egress of these pods. Pass True if
                such a policy is managed elsewhere.

        Returns:
            The construct that contains the policies.

        Raises:
            MissingObjectError: The component is not enabled in the region.
            ValueError: The workload has no pod template, namespace or pod labels, or it disables a sidecar
                that it needs. If a later change causes one of these problems, synthesis fails instead.
        """
        if not self._entries:
            raise MissingObjectError(f"cannot allow access to {self.node.path}: {self._missing_reason('')}")
        return connect(workload_of(workload), self.region, self._server(), egress=egress)

    def _server(self) -> clients.Server:
        raise NotImplementedError
