"""Roles of people, the image policy and the audit log, judged by the API server itself."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from charts_py.contract import names
from tests.e2e import apply
from tests.e2e.admission_scenario import pod
from tests.e2e.control_plane import start_control_plane
from tests.e2e.kubectl import Kubectl, Object, as_list
from tests.e2e.region_scenario import Site
from tests.e2e.region_tree import read_regions
from tests.harness.report import CheckError, Report, check_same
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import until
from tests.repository import Repository

PAGE = CHECKOUT / "docs/concepts/security-model.md"
GROUPS = {"viewers": "staff", "operators": "platform"}
"""By the role's column in the page."""

LOOK = ("get", "list", "watch")
VERBS = (*LOOK, "create", "update", "patch", "delete", "deletecollection")

DIGEST = "@sha256:" + "a" * 64
ALLOWED = "registry.example/novacron"

BUCKET = "{name: backups, region: lab-1}"
SETTINGS = f"""\
    access: {{viewers: [staff], operators: [platform], breakGlass: [emergency]}}
    imagePolicy: {{registries: [{ALLOWED}]}}
    backup: {{enabled: true, bucket: {BUCKET}}}
    monitoring: {{prometheus: true}}
    dwcp:
"""


@dataclass(frozen=True, kw_only=True)
class Resource:
    """What somebody may or may not touch, as rights name it: `pods/exec`, `deployments.apps`."""

    group: str
    name: str
    """With its subresource."""
    namespaced: bool

    def __str__(self) -> str:
        return f"{self.name}.{self.group}" if self.group else self.name

    def is_meant(self, word: str) -> bool:
        kinds, _, exception = word.partition(", but not ")
        return kinds in (str(self), f"*.{self.group}") and exception != str(self)


def run_security(site: Site, report: Report) -> None:
    up = "security: a region with roles and an image policy is applied, and an audit log is kept"
    log = site.supervisor.folder / "audit.log"
    with site.supervisor.scope():
        kubectl = report.make(up, lambda: _start(site, log))
        if kubectl is None:
            return

        def step(name: str, check: Callable[..., None], *words: object) -> None:
            report.step(f"security: {name}", lambda: check(kubectl, *words))

        for column, group in GROUPS.items():
            name = f"{column} may do what the page says, and nothing else"
            step(name, _rights_are_those_of_the_page, column, group)
        step("who breaks the glass may do everything", _glass)
        bad = {
            "an image without a digest": (f"{ALLOWED}/api:3.0.0", "images must be pinned by digest"),
            "an image of another registry": (f"elsewhere.example/api{DIGEST}", "images must come from"),
            "an image whose registry only begins alike": (f"{ALLOWED}s/api{DIGEST}", "images must come from"),
        }
        for what, (image, message) in bad.items():
            step(f"{what} is refused by the policy's name", _refused, _with_image("bad", image), message)
        volume = _with_volume(f"elsewhere.example/data{DIGEST}")
        step("a volume is held to the same images", _refused, volume, "images must come from")
        step("an operator's backup runs the schedules' command and no other", _hooks_are_held)
        step("a pinned image of ours is admitted", _admitted)
        step("a pod from before the policy can still be changed and end", _older_pods_stay)
        step("the audit log has who did what, and no Secret's content", _audited, log)


def _start(site: Site, log: Path) -> Kubectl:
    lab = Repository.copy(site.supervisor.folder / "security-fleet", published=False, only="example")
    lab.change("fleet/example.yaml", "    dwcp:\n", SETTINGS)
    pins = ", ".join(f"{key}: {{digest: '{DIGEST[1:]}'}}" for key in ("api", "consensus", "dwcpNetwork"))
    images = f"images: {{registry: {ALLOWED}, {pins}, operator: {{digest: '{DIGEST[1:]}'}}}}\n"
    lab.change("fleet/example.yaml", "images:\n  registry: ghcr.io/novacron\n", images)
    policy = site.supervisor.folder / "audit-policy.yaml"
    lab.synth()
    done = lab.novacron("audit-policy", "--output", str(policy))
    check_same("exit code of audit-policy", 0, done.returncode)
    (tree,) = read_regions(lab.root / "generated")
    cluster = start_control_plane(
        site.supervisor,
        site.etcd,
        "security",
        controllers=False,
        options=[f"--audit-policy-file={policy}", f"--audit-log-path={log}"],
    )
    kubectl = cluster.kubectl
    kubectl("create", "namespace", names.NAMESPACE)
    account = {"metadata": {"name": "default", "namespace": names.NAMESPACE}}
    kubectl.apply([{"apiVersion": "v1", "kind": "ServiceAccount", **account}])
    kubectl.apply([pod("older")])
    definitions = site.third_party(apply.third_party_groups([tree], kubectl))
    apply.apply_definitions(kubectl, list(definitions.objects.values()))
    apply.make_foreign_namespaces(kubectl, tree)
    apply.apply_tree(kubectl, tree)
    # A policy holds a moment after it has been taken.
    until(
        "the image policy holds",
        lambda: kubectl.refusal("create", "--dry-run=server", "-f", "-", stdin=as_list([pod("bad")])),
        seconds=60,
    )
    return kubectl


def rows(text: str) -> Iterator[tuple[str, list[str], dict[str, set[str]]]]:
    """Each row of the page's tables of rights: where it holds, its resources, and by column the verbs."""
    for place, table in re.findall(
        r"^\| Resources in ([a-z` ]+) \| Viewers.*\n\|[-|]+\n((?:\|.*\n)+)", text, re.MULTILINE
    ):
        for line in table.splitlines():
            first, *cells = (cell.strip() for cell in line.strip("|").split("|"))
            verbs = {
                column: {
                    verb
                    for word in filter(None, cell.split(", "))
                    for verb in (LOOK if word == "read" else (word,))
                }
                for column, cell in zip(GROUPS, cells, strict=True)
            }
            yield place, re.findall(r"`([^`]+)`", first.replace("`, but not `", ", but not ")), verbs


EVERYWHERE = "the whole cluster"
NAMESPACES = (names.NAMESPACE, names.MONITORING_NAMESPACE, names.VELERO_NAMESPACE)


def _rights_are_those_of_the_page(kubectl: Kubectl, column: str, group: str) -> None:
    said = list(rows(PAGE.read_text()))
    resources = _resources(kubectl)
    different = []
    for namespace in (*NAMESPACES, None):
        places = (EVERYWHERE,) if namespace is None else ("these namespaces", f"`{namespace}`")
        asked = [
            (resource, verb)
            for resource in resources
            for verb in VERBS
            if resource.namespaced == (namespace is not None)
        ]
        wanted = {
            (resource, verb)
            for resource, verb in asked
            for place, words, verbs in said
            if place in places and verb in verbs[column] and any(map(resource.is_meant, words))
        }
        allowed = _allowed(kubectl, group, asked, namespace)
        different += sorted(f"{verb} {resource} in {namespace}" for resource, verb in wanted ^ allowed)
        if not wanted:
            raise CheckError(f"the page says nothing of {namespace or EVERYWHERE}")
    if different:
        raise CheckError(f"different in the cluster: {different[:20]}")


def _resources(kubectl: Kubectl) -> list[Resource]:
    paths = {"/api/v1": ""}
    for group in json.loads(kubectl("get", "--raw", "/apis"))["groups"]:
        paths[f"/apis/{group['preferredVersion']['groupVersion']}"] = group["name"]
    return [
        Resource(group=group, name=each["name"], namespaced=each["namespaced"])
        for path, group in paths.items()
        for each in json.loads(kubectl("get", "--raw", path))["resources"]
    ]


def _allowed(
    kubectl: Kubectl, group: str, asked: list[tuple[Resource, str]], namespace: str | None = None
) -> set[tuple[Resource, str]]:
    reviews = [_review(group, resource, verb, namespace) for resource, verb in asked]
    form = 'jsonpath={.status.allowed}{"\\n"}'
    answers = kubectl("create", "-f", "-", "-o", form, stdin=as_list(reviews)).split()
    return {pair for pair, answer in zip(asked, answers, strict=True) if answer == "true"}


def _review(group: str, resource: Resource, verb: str, namespace: str | None) -> Object:
    name, _, subresource = resource.name.partition("/")
    attributes: dict[str, Any] = {"group": resource.group, "resource": name, "verb": verb}
    if subresource:
        attributes["subresource"] = subresource
    if namespace is not None:
        attributes["namespace"] = namespace
    return {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SubjectAccessReview",
        "spec": {"user": "ann", "groups": [group], "resourceAttributes": attributes},
    }


def _glass(kubectl: Kubectl) -> None:
    asked = [(resource, verb) for resource in _resources(kubectl)[:40] for verb in VERBS]
    if missing := set(asked) - _allowed(kubectl, "emergency", asked):
        raise CheckError(f"refused: {sorted(f'{verb} {resource}' for resource, verb in missing)}")


def _with_image(name: str, image: str) -> Object:
    made = pod(name)
    made["spec"]["containers"][0]["image"] = image
    return made


def _with_volume(image: str) -> Object:
    made = _with_image("bad", f"{ALLOWED}/api:3.0.0{DIGEST}")
    made["spec"]["volumes"] = [{"name": "data", "image": {"reference": image}}]
    return made


def _refused(kubectl: Kubectl, bad: Object, message: str) -> None:
    said = kubectl.refusal("create", "--dry-run=server", "-f", "-", stdin=as_list([bad]))
    if f"ValidatingAdmissionPolicy '{names.IMAGE_POLICY}'" not in said or message not in said:
        raise CheckError(f"expected: {message}\nsaid: {said or 'nothing, it was accepted'}")


def _admitted(kubectl: Kubectl) -> None:
    good = _with_volume(f"{ALLOWED}/data{DIGEST}")
    good["spec"]["volumes"].append({"name": "tmp", "emptyDir": {}})
    kubectl("create", "--dry-run=server", "-f", "-", stdin=as_list([good]))


def _hooks_are_held(kubectl: Kubectl) -> None:
    """Velero's command copies the template of a schedule, and writes its times otherwise."""
    schedule = kubectl.get("schedules.velero.io", names.HOURLY_BACKUP, "-n", names.VELERO_NAMESPACE)
    template = schedule["spec"]["template"]
    operator = ("--as=ann", "--as-group=platform", "--as-group=system:authenticated")
    emergency = ("--as=eve", "--as-group=platform", "--as-group=emergency")

    def refusal(spec: Object, *who: str) -> str:
        head = {"name": "by-hand", "namespace": names.VELERO_NAMESPACE}
        backup = {"apiVersion": "velero.io/v1", "kind": "Backup", "metadata": head, "spec": spec}
        return kubectl.refusal("create", "--dry-run=server", "-f", "-", *who, stdin=as_list([backup]))

    bad = json.loads(json.dumps(template))
    bad["hooks"]["resources"][0]["pre"][0]["exec"]["command"] = ["sh", "-c", "id"]
    after = {"hooks": {"resources": [{"name": "after", "post": bad["hooks"]["resources"][0]["pre"]}]}}
    for spec in (template, {}, {"hooks": {}}):
        if said := refusal(spec, *operator):
            raise CheckError(f"refused: {said}")
    for spec in (bad, after):
        if f"ValidatingAdmissionPolicy '{names.ACCESS_BACKUPS}'" not in (said := refusal(spec, *operator)):
            raise CheckError(f"not refused: {said or 'it was accepted'}")
    if said := refusal(bad, *emergency):
        raise CheckError(f"who may restore is refused: {said}")


def _older_pods_stay(kubectl: Kubectl) -> None:
    where = ("-n", names.NAMESPACE)
    kubectl("label", "pod", "older", "seen=true", *where)
    image = '{"spec": {"containers": [{"name": "only", "image": "elsewhere.example/new:1"}]}}'
    if names.IMAGE_POLICY not in kubectl.refusal("patch", "pod", "older", *where, "-p", image):
        raise CheckError("it takes a new image that the policy refuses")
    kubectl("delete", "pod", "older", *where, "--wait=false")


def _audited(kubectl: Kubectl, log: Path) -> None:
    where = ("-n", names.NAMESPACE)
    as_ann = ("--as=ann", "--as-group=emergency", "--as-group=system:authenticated")
    kubectl("create", "secret", "generic", "kept", "--from-literal=password=never-in-a-log", *where, *as_ann)
    kubectl("get", "secret", "kept", *where, *as_ann)
    kubectl("create", "role", "new", "--verb=get", "--resource=pods", *where, *as_ann)

    def entries() -> list[dict[str, Any]]:
        return [json.loads(line) for line in log.read_text().splitlines() if line.endswith("}")]

    def of(resource: str, verb: str) -> list[dict[str, Any]]:
        return [
            entry
            for entry in entries()
            if entry.get("impersonatedUser", {}).get("username") == "ann"
            and entry.get("objectRef", {}).get("resource") == resource
            and entry["verb"] == verb
        ]

    until("the audit log has the last of these", lambda: of("roles", "create") or None, seconds=20)
    (made,), (read,), (right,) = of("secrets", "create"), of("secrets", "get"), of("roles", "create")
    if made["level"] != "Metadata" or read["level"] != "Metadata" or "requestObject" not in right:
        raise CheckError(json.dumps([made, read, right], indent=1))
    reason = read["annotations"]["authorization.k8s.io/reason"]
    if names.ACCESS_BREAK_GLASS not in reason:
        raise CheckError(f"what allowed it can't be seen: {reason}")
    # kubectl writes base64.
    if "never-in-a-log" in log.read_text() or "bmV2ZXItaW4tYS1sb2c" in log.read_text():
        raise CheckError("a Secret's content is in the log")
    if noise := {entry["objectRef"]["resource"] for entry in entries() if "objectRef" in entry} & {"leases"}:
        raise CheckError(f"the log is full of {noise}")
