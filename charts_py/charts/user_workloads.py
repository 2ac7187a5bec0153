"""Find the workload of a user's construct, and change it at synthesis, whatever the order of the calls."""

from __future__ import annotations

import contextlib
from collections.abc import Collection
from typing import Final, cast

import cdk8s
import constructs
import jsii

from charts_py.charts.manifests import RenderError, current_synthesis, preview, set_final_patches
from charts_py.contract.accessors import mapping
from charts_py.contract.manifest import Manifest, ObjectId, object_id, qualified_kind
from charts_py.contract.workload_kinds import ROLLOUT, WORKLOAD_KINDS, template_owner
from charts_py.resources.credentials import injection
from charts_py.resources.credentials.injection import Injection, InjectionError
from charts_py.resources.network.clients import template_path

_INJECTIONS: Final = "_novacron_injections"
_OMITTED: Final = "_novacron_omitted"


def workload_of(construct: constructs.IConstruct) -> cdk8s.ApiObject:
    """Return the object with the pod template: the construct's own, or that of its only workload.

    Raises:
        ValueError: The construct has no workload, or several.
    """
    own = _own_object(construct)
    if own is not None and _has_pods(own):
        return _template_owner(own)

    workloads = [each for each in objects_in(construct) if kind_of(each) in WORKLOAD_KINDS]
    if len(workloads) == 1:
        return _template_owner(workloads[0])
    if not workloads:
        message = "has no pod template. Pass a workload, such as a Deployment or a CronJob"
        raise ValueError(f"{construct.node.path} {message}")
    listed = ", ".join(f"{each.kind} {each.name}" for each in workloads)
    raise ValueError(f"{construct.node.path} has several workloads: {listed}. Pass one of its api_objects")


def kind_of(target: cdk8s.ApiObject) -> str:
    """Return the kind in the format of `qualified_kind`."""
    group = target.api_version.rpartition("/")[0]
    return qualified_kind(ObjectId(group=group, kind=target.kind, namespace="", name=""))


def namespace_of(target: cdk8s.ApiObject) -> str:
    return target.metadata.namespace or target.chart.namespace or ""


def _own_object(construct: constructs.IConstruct) -> cdk8s.ApiObject | None:
    current: constructs.IConstruct | None = construct
    while current is not None and not cdk8s.ApiObject.is_api_object(current):
        current = current.node.default_child
    return None if current is None else cdk8s.ApiObject.of(current)


def _has_pods(target: cdk8s.ApiObject) -> bool:
    if kind_of(target) in WORKLOAD_KINDS:
        return True
    # A kind that NovaCron does not know may have the usual pod template.
    manifest = _current(target)
    return bool(mapping(manifest, *template_path(ObjectId.of(manifest)), "spec"))


def objects_in(scope: constructs.IConstruct) -> list[cdk8s.ApiObject]:
    return [cdk8s.ApiObject.of(each) for each in scope.node.find_all() if cdk8s.ApiObject.is_api_object(each)]


def _template_owner(workload: cdk8s.ApiObject) -> cdk8s.ApiObject:
    if kind_of(workload) != ROLLOUT:
        return workload
    rollout = object_id(ROLLOUT, namespace_of(workload), workload.name)
    owner = template_owner(rollout, _current(workload))
    if owner == rollout:
        return workload
    for each in objects_in(workload.chart):
        if object_id(kind_of(each), namespace_of(each), each.name) == owner:
            return each
    raise ValueError(f"{rollout} uses the pod template of {owner}. Add that object to the chart first")


def _current(workload: cdk8s.ApiObject) -> Manifest:
    """Return the workload as it is now. Raises RenderError if it is incomplete."""
    return preview(workload, workload.kind)[0].manifest


def label_pods(workload: cdk8s.ApiObject) -> None:
    """Give the workload's pods a label if they have none."""
    # Only cdk8s-plus builds a workload in steps, and it labels the pods itself.
    with contextlib.suppress(RenderError):
        for patch in injection.label_patches(_current(workload)):
            workload.add_json_patch(cdk8s.JsonPatch.add(patch.path, patch.value))


def inject(workload: cdk8s.ApiObject, request: Injection) -> None:
    """Give the workload a Secret. This applies to the containers that it has at synthesis."""
    by_path: dict[str, _Injections] = vars(workload.node.root).setdefault(_INJECTIONS, {})
    path = workload.node.path
    if path not in by_path:
        by_path[path] = _Injections(workload)
        workload.node.add_validation(by_path[path])
    by_path[path].requests.append(request)


def omit(workload: cdk8s.ApiObject) -> None:
    """Leave the workload out of the output. Until synthesis, the app can use it as in any other region."""
    vars(workload.node.root).setdefault(_OMITTED, set()).add(workload.node.path)
    workload.node.add_validation(_Omission(workload))


def omitted_paths(root: constructs.IConstruct) -> Collection[str]:
    """Return the construct paths of an app's omitted workloads."""
    paths: Collection[str] = vars(root).get(_OMITTED, ())
    return paths


@jsii.implements(constructs.IValidation)
class _Injections:
    """The Secrets of one workload. A validation is cdk8s's only hook that runs before every synthesis."""

    def __init__(self, workload: cdk8s.ApiObject) -> None:
        self.requests: list[Injection] = []
        self._workload = workload
        self._updated_for: object | None = None

    def validate(self) -> list[str]:
        # cdk8s can validate the whole app again for each chart.
        synthesis = current_synthesis()
        if synthesis is not None and synthesis is self._updated_for:
            return []
        self._updated_for = synthesis

        set_final_patches(self._workload, [])
        try:
            set_final_patches(self._workload, injection.patches(_current(self._workload), self.requests))
        except InjectionError as error:
            return [str(error)]
        except RenderError:
            return []  # cdk8s reports the error when it synthesizes the workload.
        return []


@jsii.implements(constructs.IValidation)
class _Omission:
    def __init__(self, workload: cdk8s.ApiObject) -> None:
        self._workload = workload

    def validate(self) -> list[str]:
        node = self._workload.node
        cast("constructs.IConstruct", node.scope).node.try_remove_child(node.id)
        return []
