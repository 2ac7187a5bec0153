"""Validate `argocd.after` and `argocd.approval`. Only the admission policies of one hub can enforce them."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.finding import Finding
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment, earlier_environments
from charts_py.fleet.check import FleetSource
from charts_py.inputs.positions import KeyPath

_AFTER: Final = ("argocd", "after")
_RECIPE: Final = f"{names.GUIDES}/environment-order.md#order-environments-without-a-shared-hub"


def order_problems(sources: Sequence[FleetSource], fleet_names: Collection[str] | None) -> Iterator[Finding]:
    """Yield the problems of the valid files.

    `fleet_names` includes the environments of invalid files. It is None if only one file was read.
    """
    environments = {file.environment.name: file.environment for file in sources}
    for file in sources:
        argocd = file.environment.argocd
        for path in _used_keys(argocd):
            if message := _unenforceable(argocd, path[-1]):
                yield file.problem(path, message)
        if argocd.after is None or _unenforceable(argocd, "after"):
            continue

        if fleet_names is not None and argocd.after not in fleet_names:
            others = ", ".join(sorted(set(fleet_names) - {file.environment.name})) or "none"
            message = (
                f"unknown environment; the other environments are: {others}. If {argocd.after} belongs to "
                f"another hub, see {_RECIPE}"
            )
            yield file.problem(_AFTER, message)
        elif argocd.after in environments and (message := _order_message(file.environment, environments)):
            yield file.problem(_AFTER, message)


def _used_keys(argocd: ArgoCd) -> Iterator[KeyPath]:
    if argocd.after is not None:
        yield _AFTER
    if argocd.approval:
        yield ("argocd", "approval")
    for layer, settings in argocd.layers.items():
        if settings.approval is not None:
            yield ("argocd", "layers", layer, "approval")


def _unenforceable(argocd: ArgoCd, key: object) -> str:
    if argocd.mode != "hub":
        return (
            f"only a hub can enforce this key, but argocd.mode is {argocd.mode}; remove it, and see {_RECIPE}"
        )
    if not argocd.admission_policies:
        return f"an admission policy enforces this key; remove {key}, or enable admissionPolicies"
    return ""


def _order_message(environment: Environment, environments: Mapping[str, Environment]) -> str:
    chain = earlier_environments(environment, environments)
    last = chain[-1] if chain else environment
    if last.argocd.after == environment.name:
        cycle = " after ".join(each.name for each in (environment, *chain, environment))
        return f"the order is a cycle ({cycle}); remove this key from the environment that comes first"

    earlier = chain[0]
    if difference := _hub_difference(environment.argocd, earlier.argocd):
        return (
            f"{earlier.name} must use the same hub, but its {difference}; remove this key, and see {_RECIPE}"
        )
    if environment.regions[0].separate_applications != earlier.regions[0].separate_applications:
        return (
            f"`applications` differs from {earlier.name}, so the app would have other layers there, and "
            "would not wait; use the same value in both environments"
        )
    return ""


def _hub_difference(own: ArgoCd, earlier: ArgoCd) -> str:
    values = {
        "mode": (own.mode, earlier.mode),
        "context": (own.context or earlier.context, earlier.context or own.context),
        "namespace": (own.namespace, earlier.namespace),
        "hubServer": (own.hub_server, earlier.hub_server),
        "repoURL": (own.repo_url, earlier.repo_url),
        "revision": (own.revision, earlier.revision),
    }
    for key, (own_value, earlier_value) in values.items():
        if own_value != earlier_value:
            return f"argocd.{key} is {earlier_value or 'not set'}"
    return ""
