"""Run the examples in the docs on transfers, node agents, consensus and the API. See also `readme.py`."""

import base64
from pathlib import Path
from typing import Final

import pytest
import yaml

from dwcp_runtime.api.auth.tokens import authenticate, parse_record
from tests import worker
from tests.docs.doc_examples import Example, every_example, examples, run_examples
from tests.repository import ROOT

PAGES: Final = (
    "docs/guides/file-transfer.md",
    "docs/reference/node-agent.md",
    "docs/guides/consensus.md",
    "docs/reference/consensus-api.md",
    "docs/reference/regional-api.md",
    "docs/guides/vm-replication.md",
)

NEEDS: Final = {
    "$CLUSTER port-forward": "a cluster",
    "$CLUSTER exec": "a cluster",
    "$CLUSTER rollout restart": "a cluster",
    "$CLUSTER patch": "a cluster",
    "--from-file=tokens": "a cluster; a test below runs it without one",
    "consensus recover": "a cluster that has lost its quorum: dwcp_runtime/consensus/agent_recovery_test.py",
    "dwcp receive /srv/copies": "certificates of two hosts",
    "dwcp protect": "a running VM: tests/vm/",
    "dwcp join": "a cluster and a hypervisor host: tests/dwcp/join_test.py",
    "virsh": "libvirt: tests/vm/",
}
"""What each skipped example requires, by a substring of the example."""


def runnable_examples(page: str) -> list[Example]:
    return [
        example
        for example in every_example(page)
        if not any(substring in example.text for substring in NEEDS)
    ]


KUBECTL: Final = ROOT / ".novacron/bin/kubectl"

FINAL_CHECKS: Final = {
    "docs/reference/regional-api.md": (
        "until cmp lab/images/disk.img lab/received/disk.img; do sleep 0.2; done\n"
    )
}
"""Commands that wait for the result of the asynchronous jobs that a page starts."""


@pytest.mark.parametrize("page", [page for page in PAGES if runnable_examples(page)])
@pytest.mark.slow
def test_examples_on_the_page_work_as_written(tmp_path: Path, page: str):
    run_examples([*runnable_examples(page), Example(text=FINAL_CHECKS.get(page, ""))], tmp_path)


def test_every_listed_requirement_matches_an_example():
    assert [substring for substring in NEEDS if not any(examples(page, substring) for page in PAGES)] == []


@pytest.mark.slow
@pytest.mark.skipif(not KUBECTL.exists(), reason="kubectl isn't built; run: python tools/build.py e2e")
def test_first_token_example_creates_a_secret_that_authenticates_the_token(tmp_path: Path):
    """The real `kubectl` runs with `--dry-run=client`, so no cluster is needed."""
    (script,) = examples("docs/reference/regional-api.md", "--from-file=tokens")
    kubectl = f'kubectl() {{ "{KUBECTL}" "$@" --dry-run=client --output=yaml > secret; }}\n'
    context = (
        "export KUBECONFIG=$PWD/kubeconfig CLUSTER=lab\n"
        f'"{KUBECTL}" config set-cluster lab --server=http://127.0.0.1:{worker.port()}\n'
        f'"{KUBECTL}" config set-context lab --cluster=lab\n'
    )
    run_examples([Example(text=context + kubectl + script)], tmp_path)
    lines = yaml.safe_load((tmp_path / "secret").read_text())["data"]
    known = {name: parse_record(base64.b64decode(line).decode()) for name, line in lines.items()}
    authenticated = authenticate((tmp_path / "me").read_text().removeprefix("Authorization: ").strip(), known)
    assert authenticated is not None
    assert authenticated.record.until is not None
