"""Follow the tutorial's first page verbatim, with a private registry and a private repository.

The reader makes one mistake, a wrong token in the pull Secret, and corrects it as the page describes.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from functools import partial
from typing import Final

import yaml

from charts_py.contract import names
from charts_py.contract.settings.images import IMAGES
from tests.docs.tutorial import FIRST_PAGE, FLEET_FILE, REGISTRY, Block, blocks
from tests.harness.kubectl import Object
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.wait import wait_until
from tests.pods.tutorial_lab import TIMEOUT_SECONDS, TutorialLab

_WRONG_TOKEN: Final = "mistyped-token"


def run_tutorial(lab: TutorialLab, report: Report) -> bool:
    """Run the first page, and return whether its commands succeeded."""
    create, repository, login, pull_secret, setting, publish, push, connect, wait, call = blocks(FIRST_PAGE)
    user = lab.user
    previous: str | None = None

    def check(name: str, action: Callable[[], object]) -> bool:
        return report.step(f"tutorial: {name}", action, needs=previous)

    def step(name: str, action: Callable[[], object]) -> bool:
        """Run a step that all later steps depend on."""
        nonlocal previous
        passed = check(name, action)
        previous = f"tutorial: {name}"
        return passed

    step(create.step, partial(user.type, create))
    step("Argo CD gets the repository's credentials", partial(user.type, repository))
    step("skopeo logs in to the registry", partial(user.type, login))
    mistyped = f"PULL_TOKEN={_WRONG_TOKEN}\n{pull_secret.text}"
    step("the pull Secret gets a wrong token", partial(user.run, mistyped))
    step("the fleet names the pull Secret", partial(user.write, setting))
    step(publish.step, partial(_publish, lab, publish))
    step(push.step, partial(user.type, push))
    check("doctor passes before the first sync", partial(user.run, "novacron doctor --cluster"))

    step(connect.step, partial(user.type, connect))
    check("status names the refused image pull", partial(_check_refused_pull, lab, wait))
    step("the pull Secret gets the right token", partial(user.type, pull_secret))
    step("the commit is rolled out", partial(user.type, wait))
    check("the pods run the published images", partial(_check_images, lab))

    deployed = step(call.step, partial(user.type, call))
    check("the probes of doctor pass", partial(_check_probes, lab))
    return deployed


def _publish(lab: TutorialLab, publish: Block) -> None:
    lab.fill_build_cache()
    lab.user.type(publish)


def _check_refused_pull(lab: TutorialLab, wait: Block) -> None:
    pod = wait_until(
        "a pod cannot pull its image", partial(_refused_pod, lab), seconds=TIMEOUT_SECONDS, interval=2
    )
    output = lab.user.run(f'{wait.text.strip()} --timeout 20 || echo "exit code $?"')

    check_contains("exit code 1", output)
    cause = re.search(rf"Pod {pod}\b.*: ImagePullBackOff: (.*)", output)
    assert cause, f"status does not name the pod {pod}:\n{output}"
    check_contains(REGISTRY, cause[1])
    check_contains("401 Unauthorized", cause[1])
    assert _WRONG_TOKEN not in output


def _refused_pod(lab: TutorialLab) -> str | None:
    """Return the namespace and the workload's name prefix of a pod whose image pull has failed."""
    for pod in _pods(lab):
        for container in _container_statuses(pod):
            if container["state"].get("waiting", {}).get("reason") in ("ErrImagePull", "ImagePullBackOff"):
                return f"{pod['metadata']['namespace']}/{pod['metadata']['generateName']}"
    return None


def _check_images(lab: TutorialLab) -> None:
    """Check the running digests. The nodes started without NovaCron's images, so they have pulled them."""
    pins = yaml.safe_load((lab.user.directory / FLEET_FILE).read_text())["images"]
    published = {f"{REGISTRY}/{names.PRODUCT}/{image}@{pins[key]['digest']}" for image, key in IMAGES.items()}
    running: set[str] = set()
    for pod in _pods(lab):
        running.update(container["imageID"] for container in _container_statuses(pod))
    check_equal("running images", published, running)


def _check_probes(lab: TutorialLab) -> None:
    results = json.loads(lab.user.run("novacron doctor --cluster --probe --json 2>/dev/null"))
    probes = [each for each in results if "network policies" in each["name"]]
    check_equal(f"results of {probes}", [True, True], [each["ok"] for each in probes])


def _pods(lab: TutorialLab) -> list[Object]:
    return lab.cluster.kubectl.items("pods", "-A", "-l", f"app.kubernetes.io/part-of={names.PRODUCT}")


def _container_statuses(pod: Object) -> list[Object]:
    return [*pod["status"].get("initContainerStatuses", []), *pod["status"].get("containerStatuses", [])]
