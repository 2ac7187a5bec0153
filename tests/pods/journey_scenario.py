"""Continue the tutorial on the region of its first page, and then uninstall NovaCron."""

from __future__ import annotations

from functools import partial

from charts_py.contract import names
from charts_py.contract.processes.commands import TLS_MOUNT
from tests.docs.doc_examples import examples
from tests.docs.tutorial import SECOND_PAGE, blocks
from tests.harness.apply import apply_crds
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import find_toolchain
from tests.harness.wait import wait_until
from tests.platform import add_ons
from tests.platform.images import write_cert_manager
from tests.pods import images
from tests.pods.tutorial_lab import TIMEOUT_SECONDS, TutorialLab


def run_journey(lab: TutorialLab, report: Report) -> None:
    installed = "tutorial: cert-manager is installed"
    switched = "tutorial: the running region switches to a common CA"
    report.step(installed, partial(_install_cert_manager, lab))
    report.step(switched, partial(_switch_to_common_ca, lab), needs=installed)
    report.step("tutorial: the uninstall guide leaves no pod", partial(_uninstall, lab), needs=switched)


def _install_cert_manager(lab: TutorialLab) -> None:
    find_toolchain("cert-manager", "helm")
    with images.loading(lab.cluster.nodes, write_cert_manager(lab.directory)):
        apply_crds(lab.cluster.kubectl, lab.crds.in_groups({"cert-manager.io"}))
    add_ons.install_cert_manager(lab.cluster.kubectl)


def _switch_to_common_ca(lab: TutorialLab) -> None:
    before = _volume_ids(lab)
    _, push, wait, *later = blocks(SECOND_PAGE)
    lab.user.write(next(block for block in later if "cert-manager" in block.text))
    lab.user.type(push)
    script = "".join(examples("docs/guides/certificates.md", "ca.key"))
    lab.user.run(f"(cd ../keys\n{script})")
    lab.user.type(wait)

    for workload in (f"deployment/{names.API}", f"statefulset/{names.CONSENSUS}"):
        wait_until(
            f"{workload} has the CA", partial(_has_ca, lab, workload), seconds=TIMEOUT_SECONDS, interval=3
        )
    lab.call_api()
    check_equal("PersistentVolumeClaims", before, _volume_ids(lab))


def _uninstall(lab: TutorialLab) -> None:
    for substring in ("delete applicationset", "delete -R -f"):
        (script,) = examples("docs/guides/uninstall.md", substring)
        lab.user.run(script)
    pods = partial(
        lab.cluster.kubectl.items, "pods", "-A", "-l", f"app.kubernetes.io/part-of={names.PRODUCT}"
    )
    wait_until("no pod is left", lambda: not pods(), seconds=TIMEOUT_SECONDS)


def _has_ca(lab: TutorialLab, workload: str) -> bool:
    ca = (lab.directory / "keys/ca.crt").read_text()
    return ca in lab.cluster.kubectl(
        "exec", "-n", names.NAMESPACE, workload, "--", "cat", f"{TLS_MOUNT}/ca.crt"
    )


def _volume_ids(lab: TutorialLab) -> set[str]:
    return {each["metadata"]["uid"] for each in lab.cluster.kubectl.items("pvc", "-n", names.NAMESPACE)}
