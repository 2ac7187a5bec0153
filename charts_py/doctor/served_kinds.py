"""Discover where the API server keeps the kinds of a region's manifests."""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.kubectl import Kubectl
from charts_py.review.fleet.dry_run import ApiResource, discovery_path, object_path, served_kinds


class ServedKinds:
    def __init__(self, kubectl: Kubectl, manifests: Sequence[Manifest]) -> None:
        versions = {"v1", *(each["apiVersion"] for each in manifests)}
        responses = kubectl.get_many([discovery_path(each) for each in versions])
        self._kinds = {}
        for version in versions:
            resources = mappings(responses[discovery_path(version)], "resources")
            self._kinds[version] = served_kinds({"resources": resources})

    def resource(self, manifest: Manifest) -> ApiResource | None:
        return self._kinds[manifest["apiVersion"]].get(manifest["kind"])

    def collection_path(self, manifest: Manifest) -> str:
        """Return the path that lists the manifest's kind in its namespace, or "" if it is not served."""
        resource = self.resource(manifest)
        if resource is None:
            return ""
        namespace = text(manifest, "metadata", "namespace")
        return object_path(manifest, resource, namespace=namespace, name="").removesuffix("/")
