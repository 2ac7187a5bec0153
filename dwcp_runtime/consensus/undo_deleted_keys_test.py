"""Run the commands of the undo-deleted-keys runbook against an agent process with a real etcd."""

import json
import re
import subprocess
from urllib.request import urlopen

import pytest

from dwcp_runtime.consensus.api.watch import _feed_error_line
from dwcp_runtime.consensus.etcd.errors import CompactedError
from tests.docs.doc_examples import examples
from tests.fakes.key_client import delete, get, put

RUNBOOK = "docs/runbooks/undo-deleted-keys.md"
BINARY = bytes(range(256))


@pytest.fixture
def run_examples(lab, tmp_path):
    """Return a function that runs runbook examples with the agent's address and the revision filled in."""

    def run(*keywords, good_revision="1206"):
        scripts = [example for keyword in keywords for example in examples(RUNBOOK, keyword)]
        assert len(scripts) == len(keywords)
        script = (
            "\n".join(scripts)
            .replace("https://localhost:9090", lab.agent_url(0))
            .replace("1206", good_revision)
        )
        result = subprocess.run(
            ["bash", "-c", script], cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
        )
        return result.stdout

    return run


@pytest.mark.long(seconds=20)
def test_runbook_restores_deleted_keys_without_overwriting_newer_values(lab, run_examples):
    lab.start_cluster(0)
    put(lab, 0, "vm/1%20a/owner", BINARY)
    put(lab, 0, "vm/2/owner", b"node-7")
    put(lab, 0, "other", b"")
    with urlopen(f"{lab.agent_url(0)}/v1/leases", b'{"seconds": 600}', timeout=10) as response:
        put(lab, 0, f"vm/3/lock?lease={json.load(response)['lease']}", b"node-7")
    for key in ("vm/1%20a/owner", "vm/2/owner", "vm/3/lock"):
        delete(lab, 0, key)
    put(lab, 0, "vm/2/owner", b"node-8")
    output = run_examples("changes()")
    first = output.splitlines()[0]
    assert '"deleted":["vm/1%20a/owner"]' in first
    good_revision = str(int(first.partition('"revision":')[2].partition(",")[0]) - 1)
    assert run_examples("changes()", "GOOD=1206", good_revision=good_revision).splitlines()[-4:] == [
        "3",
        "vm/1%20a/owner",
        "vm/2/owner",
        "vm/3/lock",
    ]
    output = run_examples("changes()", "GOOD=1206", "NEXT=", good_revision=good_revision)
    assert output.splitlines()[-2:] == ["200 vm/1%20a/owner", "412 vm/2/owner"]
    assert get(lab, 0, "vm/1%20a/owner") == BINARY
    assert get(lab, 0, "vm/2/owner") == b"node-8"


def test_runbook_reads_the_oldest_revision_from_the_compaction_error() -> None:
    (script,) = examples(RUNBOOK, "changes()")
    (pattern,) = re.findall(r'capture\("(.+?)"\)', script)
    error = json.loads(_feed_error_line(CompactedError("compacted", 1200), 0))["error"]
    # jq and Python spell named groups differently.
    match = re.search(pattern.replace("(?<", "(?P<"), error)
    assert match is not None
    assert match["at"] == "1200"
