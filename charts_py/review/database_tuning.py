"""Predict whether a change to the configuration of PostgreSQL or Redis restarts its pods."""

from __future__ import annotations

from charts_py.contract.accessors import mapping, sequence
from charts_py.contract.manifest import Manifest
from charts_py.fleet.databases.catalog import Parameter, load_catalog
from charts_py.fleet.databases.cloudnative_pg import STARTUP_DEFAULTS, preloaded_extensions
from charts_py.fleet.databases.postgresql import parse_value, rejection
from charts_py.review.model import CONTROLLER_RESTART, POSTGRESQL, REDIS, ObjectReview
from charts_py.review.postgresql import major_version


def describe_tuning(review: ObjectReview) -> tuple[str, bool]:
    """Describe how the servers get their new configuration, if it changes, and say whether they restart."""
    if review.is_a(REDIS) and _pod_annotations(review.old) != _pod_annotations(review.new):
        return CONTROLLER_RESTART, True
    if review.is_a(POSTGRESQL):
        return _describe_postgresql(review)
    return "", False


def _pod_annotations(cluster: Manifest | None) -> dict[str, str]:
    """The Redis operator copies these to the pod template. They include the hash of NovaCron's directives."""
    ignored = sequence(cluster, "spec", "kubernetesConfig", "ignoreAnnotations")
    annotations = mapping(cluster, "metadata", "annotations")
    return {key: value for key, value in annotations.items() if key not in ignored}


def _describe_postgresql(review: ObjectReview) -> tuple[str, bool]:
    """CloudNativePG reloads each instance, and restarts those that then report `pending_restart`."""
    old, new = _parameters(review.old), _parameters(review.new)
    changed = sorted(name for name in old.keys() | new.keys() if old.get(name) != new.get(name))
    if not changed:
        return "", False

    catalog = load_catalog("PostgreSQL", str(major_version(review.new) or ""))
    rejected, restarting, unknown = [], [], []
    for name in changed:
        parameter = catalog.parameters.get(name)
        if name in new and rejection(catalog, name, new[name]):
            rejected.append(name)
        elif parameter is None:
            unknown.append(name)
        elif _needs_restart(parameter, old.get(name), new.get(name)):
            restarting.append(name)

    clauses = [f"{catalog.title} rejects {', '.join(rejected)}"] if rejected else []
    if restarting:
        clauses.append(f"{CONTROLLER_RESTART} to apply {', '.join(restarting)}")
    elif unknown and new["shared_preload_libraries"]:  # Only a preloaded library can require a restart.
        clauses.append(f"the pods restart only if an extension requires that for {', '.join(unknown)}")
    return "; ".join(clauses) or "PostgreSQL reloads the changed parameters while it runs", bool(restarting)


def _parameters(cluster: Manifest | None) -> dict[str, str]:
    """Return the parameters of a Cluster, together with those that CloudNativePG adds."""
    settings = mapping(cluster, "spec", "postgresql")
    written = {str(name): str(value) for name, value in mapping(settings, "parameters").items()}
    libraries = [*sorted(preloaded_extensions(written)), *sequence(settings, "shared_preload_libraries")]
    return {
        **STARTUP_DEFAULTS,
        **{name.lower(): value for name, value in written.items()},
        "shared_preload_libraries": ",".join(dict.fromkeys(map(str, libraries))),
    }


def _needs_restart(parameter: Parameter, old: str | None, new: str | None) -> bool:
    if not parameter.restart:
        return False
    running = parameter.default if old is None else old
    # PostgreSQL asks for a restart after a removal, even if it started with the default value.
    return running is None or new is None or parse_value(parameter, running) != parse_value(parameter, new)
