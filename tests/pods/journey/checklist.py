"""Follow the production checklist."""

from __future__ import annotations

from charts_py.contract import labels, names
from tests.docs.tutorial import CHECKLIST, FIRST_PAGE, block_with, blocks
from tests.harness.report import check_contains, check_equal
from tests.platform.platform import wait_for
from tests.pods.journey import provider
from tests.pods.journey.journey import Journey
from tests.pods.tutorial_lab import REGION


def protect_main(journey: Journey) -> None:
    journey.main.protect()
    direct_push = "git push origin $(git commit-tree -p HEAD -m Direct HEAD^{tree}):main || true"
    check_contains("main is protected", journey.user.run(direct_push))


def grow_without_third_volume(journey: Journey) -> None:
    cluster = journey.lab.cluster
    for node in cluster.nodes:
        journey.kubectl("label", "node", node.name, f"{labels.ZONE}=zone-{node.number}")
    provider.delete_spare_volumes(cluster)
    provider.add_volumes(cluster, 1, "5Gi")

    journey.follow(CHECKLIST, "nodes: 3")
    journey.merge()
    wait_for("two of the members' claims are bound", lambda: len(_member_claims(journey, "Bound")) == 2)
    wait_for("the third claim exists", lambda: _member_claims(journey, "Pending"))
    (unbound,) = _member_claims(journey, "Pending")

    wait = block_with(CHECKLIST, "status --wait").text.strip()
    output = journey.user.run(f'{wait} --timeout 20 || echo "exit code $?"')
    check_contains("exit code 1", output)
    check_contains(f"PersistentVolumeClaim {names.NAMESPACE}/{unbound}: Pending", output)


def _member_claims(journey: Journey, phase: str) -> list[str]:
    claims = journey.kubectl.items("pvc", "-n", names.NAMESPACE)
    in_phase = [each["metadata"]["name"] for each in claims if each["status"]["phase"] == phase]
    return [name for name in in_phase if name.startswith(f"data-{names.CONSENSUS}-")]


def add_third_volume(journey: Journey) -> None:
    provider.add_volumes(journey.lab.cluster, 1, "5Gi")
    journey.wait_for_rollout()
    members = journey.kubectl.get("statefulset", names.CONSENSUS, "-n", names.NAMESPACE)
    check_equal("ready etcd members", 3, members["status"]["readyReplicas"])


def probe(journey: Journey) -> None:
    journey.follow(CHECKLIST, "--probe")


def add_token(journey: Journey) -> None:
    journey.follow(CHECKLIST, "api token bob")
    call = blocks(FIRST_PAGE)[-1]
    request = call.text[call.text.index(f"kubectl --context {REGION} exec") :]
    journey.user.check_output(call, journey.user.run(request.replace("keys/me", "keys/bob")))
    journey.lab.call_api()
