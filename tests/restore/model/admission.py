"""Admit new objects, in the order of the API server's plugins. Existing objects are never checked."""

import json
from collections import Counter

from charts_py.contract.schema.quantity import parse_quantity
from charts_py.restore.decisions.inventory import is_terminating
from tests.restore.model.objects import PVC, key_of, labels_of


def denial(api, manifest):
    namespace = api.objects["namespaces"].get(manifest["metadata"].get("namespace"))
    if namespace is None:
        return None
    if is_terminating(namespace):
        return f"unable to create new content in namespace {key_of(namespace)} because it is being terminated"
    denials = [_pod_security(namespace, manifest), _hold(api, manifest)]
    denials += [rule(manifest) for rule in api.rules]
    return next(filter(None, denials), None) or _quota(api, manifest)


def _pod_security(namespace, manifest):
    level = labels_of(namespace).get("pod-security.kubernetes.io/enforce")
    if manifest["kind"] != "Pod" or level != "restricted":
        return None
    if manifest["spec"].get("securityContext", {}).get("runAsNonRoot"):
        return None
    return 'violates PodSecurity "restricted:latest": runAsNonRoot != true'


def _hold(api, manifest):
    """Evaluate the policies of `charts_py/restore/holds.py`."""
    key = key_of(manifest)
    for name, policy in api.objects["validatingadmissionpolicies"].items():
        allowed = json.loads(policy["spec"]["variables"][0]["expression"])
        if manifest["kind"] == "PersistentVolumeClaim":
            is_denied = key in allowed and manifest["spec"].get("volumeName") != allowed[key]
        else:
            is_denied = key == f"velero/{name}"
        if is_denied and name in api.objects["validatingadmissionpolicybindings"]:
            message = policy["spec"]["validations"][0]["message"]
            return f"ValidatingAdmissionPolicy '{name}' with binding '{name}' denied request: {message}"
    return None


def _quota(api, manifest):
    for quota in api.all("resourcequotas"):
        if quota["metadata"]["namespace"] != manifest["metadata"]["namespace"]:
            continue
        requested, used = _usage(manifest), _total_usage(api, quota)
        for name, limit in quota["spec"]["hard"].items():
            if requested[name] and used[name] + requested[name] > _amount(limit):
                return (
                    f"exceeded quota: {quota['metadata']['name']}, requested: {name}={requested[name]}, "
                    f"used: {name}={used[name]}, limited: {name}={limit}"
                )
    return None


def update_quotas(api):
    for quota in api.all("resourcequotas"):
        hard, used = quota["spec"]["hard"], _total_usage(api, quota)
        api.set_status(quota, hard=hard, used={name: str(used[name]) for name in hard})


def _total_usage(api, quota):
    total = Counter()
    for each in [*api.all(PVC), *api.all("pods")]:
        if each["metadata"]["namespace"] == quota["metadata"]["namespace"]:
            total += _usage(each)
    return total


def _usage(manifest):
    if manifest["kind"] == "Pod":
        return Counter(["pods", "count/pods"])
    if manifest["kind"] != "PersistentVolumeClaim":
        return Counter()
    usage = Counter([f"count/{PVC}"])
    for prefix in ("", f"{manifest['spec'].get('storageClassName')}.storageclass.storage.k8s.io/"):
        usage[f"{prefix}{PVC}"] = 1
        usage[f"{prefix}requests.storage"] = _amount(manifest["spec"]["resources"]["requests"]["storage"])
    return usage


def _amount(quantity):
    return parse_quantity(quantity) // 10**9
