"""A committed fleet of two regions without the runtime, in which each team has its own Applications."""

import json
from dataclasses import dataclass

from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git

FLEET = "fleet/lab.yaml"
URL = "https://git.example.com/acme/deploy.git"
WEST = "  - {name: west}\n"
_SETTINGS = f"""\
environment: lab
runtime: false
applications: separate
argocd: {{mode: hub, repoURL: "{URL}"}}
defaults:
  kubernetes: "1.34"
  checks: {{style: ignore}}
  existing:
    Namespace shop: the platform team
    Namespace payments: the platform team
regions:
  - {{name: east}}
{WEST}"""


@dataclass(frozen=True, kw_only=True)
class SmallFleet(Repository):
    @classmethod
    def uncommitted(cls, root):
        fleet = cls(root=root)
        git(root, "init", "-qb", "main")
        fleet.write({FLEET: _SETTINGS, ".gitignore": ".novacron\n"})
        return fleet

    @classmethod
    def create(cls, root, **teams):
        fleet = cls.uncommitted(root)
        fleet.set_objects(**teams)
        fleet.commit()
        return fleet

    def write(self, files):
        """Write each file from its text or its objects. Delete it if there are none."""
        for path, content in files.items():
            file = self.root / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content if isinstance(content, str) else "\n---\n".join(map(json.dumps, content)))
            if not content:
                file.unlink()

    def set_objects(self, **teams):
        """Replace the objects of these teams, run synth, and return its warnings."""
        self.write({f"fleet/manifests/lab/{team}/objects.yaml": objects for team, objects in teams.items()})
        result = novacron(self, "synth")
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def commit(self):
        git(self.root, "add", ".")
        git(self.root, "commit", "-qm", "change")

    def report(self, *arguments, code):
        """Return the JSON report, after asserting the exit code of `--fail-on danger`."""
        return json.loads(
            novacron_output(self, "diff", "HEAD", "--json", "--fail-on", "danger", *arguments, code=code)
        )


def risks(report):
    """Return each risk of a JSON report as `SEVERITY RULE KIND`."""
    pairs = [(risk, "") for risk in report["risks"]]
    for verdict in report["verdicts"]:
        pairs += [(risk, verdict["object"].split()[0].partition(".")[0]) for risk in verdict["risks"]]
    return {f"{risk['severity']} {risk['rule']} {kind}".strip() for risk, kind in pairs}


def all_risks(report):
    return [risk for owner in (report, *report["verdicts"]) for risk in owner["risks"]]
