"""The state that the steps share, and the checklist's procedure for deploying a change."""

from __future__ import annotations

import json
import shlex
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import yaml

from tests.docs.protected_branch import ProtectedBranch
from tests.docs.tutorial import CHECKLIST, FLEET_FILE, SECOND_PAGE, Block, block_with
from tests.fakes.source_server import serve_sources
from tests.fakes.waivers import paste_waiver
from tests.harness.kubectl import Kubectl, Object
from tests.harness.report import check_contains
from tests.harness.toolchain import BINARIES
from tests.platform.monitoring_stack import find_application
from tests.pods.journey.chart_mirror import ChartMirror
from tests.pods.journey.stored_data import StoredData
from tests.pods.tutorial_lab import REGION, TutorialLab
from tests.repository import ROOT, write_program

ENVIRONMENT: Final = "production"
SECOND_REGION: Final = "us-east-1"


class Journey:
    """Closing `stack` stops the servers that the steps have started."""

    def __init__(self, lab: TutorialLab, stack: ExitStack) -> None:
        self.lab = lab
        self.stack = stack
        self.user = lab.user
        self.kubectl = lab.cluster.kubectl
        self.clusters: dict[str, Kubectl] = {REGION: self.kubectl}
        self.grown_objects: dict[str, Object] = {}

        server = stack.enter_context(serve_sources(lab.directory / "charts"))
        self.mirror = ChartMirror(server=server, crds=lab.crds, kubeconfig=lab.kubeconfig)

        installed = self.user.run("command -v novacron").strip()
        programs = {
            "pip": "true",
            "novacron": f"unset PYTHONPATH PYTHONPYCACHEPREFIX\n{_exec(installed)}",
            "helm": _exec(BINARIES / "helm"),
        }
        self.main = ProtectedBranch(
            repository=lab.bare_repository, directory=lab.directory, programs=programs
        )

        login = ("--server", lab.argo.server, "--plaintext")
        write_program(lab.directory / "bin/argocd", _exec(BINARIES / "argocd", *login))
        for tool in ("helm", "velero"):
            write_program(lab.directory / "bin" / tool, _exec(BINARIES / tool))

        self.data = StoredData(self.kubectl, lab.directory)
        self.data.add_keys()

    def manifests(self, region: str = REGION) -> Path:
        return self.user.directory / "generated" / ENVIRONMENT / region

    def first_region(self) -> Object:
        """Return the first region's entry in the fleet file."""
        return dict(yaml.safe_load((self.user.directory / FLEET_FILE).read_text())["regions"][0])

    def follow(self, page: str, substring: str) -> None:
        """Run the page's commands that contain `substring`, or merge its settings into the fleet file."""
        block = block_with(page, substring)
        if block.language == "yaml":
            self.user.write(block)
        else:
            self.user.type(block)

    def configure(self, settings: Object) -> None:
        """Merge settings that depend on the reader's infrastructure into the fleet file."""
        self.user.write(Block(step="", language="yaml", text=json.dumps(settings)))

    def publish_chart(self, release: str) -> None:
        """Put the chart of an add-on that the fleet file has just gained on the mirror."""
        self.user.run("novacron synth")
        self.mirror.publish(find_application(self.user.directory, ENVIRONMENT, REGION, release))

    def accept_risks(self) -> None:
        """Save the waiver that the diff prints. The second page must name each of its rules."""
        self.user.run("novacron synth")
        self.user.run("novacron diff --fetch --json > ../report.json")
        report = json.loads((self.lab.directory / "report.json").read_text())
        waiver = yaml.safe_load(paste_waiver(self.user.directory, report).read_text())
        for accepted in waiver["accepts"]:
            check_contains(f"`{accepted['rule']}`", (ROOT / SECOND_PAGE).read_text())

    def merge(self) -> None:
        """Deploy the changed fleet file, without waiting for the rollout."""
        self.follow(CHECKLIST, "git push")
        self.main.merge(self.user.run("git branch --show-current").strip())
        self.follow(CHECKLIST, "git pull")

    def wait_for_rollout(self) -> None:
        self.follow(CHECKLIST, "status --wait")


def _exec(*command: str | Path) -> str:
    return f'exec {shlex.join(map(str, command))} "$@"'
