"""Maps each shell example of the operations guides, by a unique substring, to the test that runs it.

The guides to a lost hub and a moved repository need no entries: their scenario fails if it omits an example.
"""

from typing import Final

from tests.docs.doc_examples import examples

PAGES: Final = tuple(
    f"docs/guides/{name}.md"
    for name in ("argocd", "backups", "backup-and-restore", "retained-volumes", "operations", "uninstall")
)

RUN_BY: Final = {
    "novacron connect --context $HUB": "tests/e2e/status_scenario.py",
    "argocd app sync": "tests/e2e/argo_scenario.py",
    "argocd app get": "tests/e2e/history/team_fleets.py",
    "--field-manager=handover": "tests/e2e/history/administrator.py",
    "tree=generated/example/local": "tests/e2e/region_scenario.py",
    "delete namespace": "tests/e2e/region_scenario.py",
    "scale $kind/novacron-api": "tests/e2e/on_call_checks.py",
    "custom.metrics.k8s.io": "tests/e2e/guide_scenario.py",
    "kubectl get all -n novacron": "tests/e2e/guide_scenario.py",
    "novacroncluster/production": "tests/e2e/guide_scenario.py",
    "velero backup create try": "tests/recovery/backup_checks.py",
    "velero-repo-credentials": "tests/platform/disaster/velero.py",
    "velero install": "tests/platform/disaster/velero.py",
    "--after cluster": "tests/recovery/scenario.py",
    "argocd cluster rm": "tests/recovery/procedures.py",
    "--after data": "tests/recovery/scenario.py",
    "--namespace shop --backup": "tests/recovery/team_scenario.py",
    "--volume shop/uploads --backup": "tests/recovery/undo_scenario.py",
    "--volume novacron/": "tests/recovery/team_scenario.py",
    "restore cancel": "tests/recovery/undo_scenario.py",
    "delete configmap novacron-restore-unfinished": "tests/recovery/scenario.py",
    "undo production/us-east-1 --volume": "tests/recovery/undo_scenario.py",
    "restore volumes": "tests/recovery/undo_scenario.py",
    "restore switch": "tests/recovery/undo_scenario.py",
    "delete-volumes": "tests/recovery/undo_scenario.py",
    "undo production/us-east-1 --replace-keys": "tests/recovery/scenario.py",
    "--use-volume $VOLUME": "tests/recovery/scenario.py",
    "--into": "tests/recovery/scenario.py",
    "--after namespace --replace-keys\n": "tests/recovery/scenario.py",
    "delete applicationset": "tests/pods/journey/uninstall.py",
    "rm -rf": "tests/docs/uninstall_test.py",
    "delete -R -f": "tests/pods/journey/uninstall.py",
    "argocd app delete": "tests/pods/journey/uninstall.py",
    "delete appproject": "tests/pods/journey/uninstall.py",
}
"""The file that contains and runs each example, by a substring of the example."""

NEEDS_A_CLOUD: Final = {
    "--name NAME": "the name of a kubeconfig context",
    "install novacron chart": "a cluster; tests/e2e/helm_scenario.py installs the chart of another fleet",
}
"""What each untested example requires, by a substring of the example."""


def example(substring: str) -> str:
    """Return the only example that contains `substring`."""
    (script,) = every_example(substring)
    return script


def every_example(substring: str = "") -> list[str]:
    """Return the examples of all these guides that contain `substring`."""
    return [script for page in PAGES for script in examples(page, substring)]
