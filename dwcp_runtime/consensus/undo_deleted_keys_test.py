"""The commands of the page that undoes a deletion, against an agent as a process, with real etcd."""

import json
import re
import subprocess

import pytest

from dwcp_runtime.consensus.api.watch import _why_ended
from dwcp_runtime.consensus.etcd.errors import CompactedError
from tests.doc_examples import examples
from tests.fakes.key_client import delete, get, put

PAGE = "docs/runbooks/undo-deleted-keys.md"
BINARY = bytes(range(256))


@pytest.fixture
def typed(lab, tmp_path):
    """Runs examples of the page as a person does who has put in where the agent is, and the revision."""

    def run(*words, good="1206"):
        scripts = [example for word in words for example in examples(PAGE, word)]
        assert len(scripts) == len(words)
        script = "\n".join(scripts).replace("https://localhost:9090", lab.agent(0)).replace("1206", good)
        done = subprocess.run(
            ["bash", "-c", script], cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
        )
        return done.stdout

    return run


@pytest.mark.long(seconds=20)
def test_keys_that_were_deleted_come_back_as_they_were_and_newer_ones_stay(lab, typed):
    lab.start_group(0)
    put(lab, 0, "vm/1%20a/owner", BINARY)
    put(lab, 0, "vm/2/owner", b"node-7")
    put(lab, 0, "other", b"")
    for key in ("vm/1%20a/owner", "vm/2/owner"):
        delete(lab, 0, key)
    put(lab, 0, "vm/2/owner", b"node-8")
    told = typed("changes()")
    first = told.splitlines()[0]
    assert '"deleted":["vm/1%20a/owner"]' in first
    good = str(int(first.partition('"revision":')[2].partition(",")[0]) - 1)
    assert typed("changes()", "GOOD=1206", good=good).splitlines()[-3:] == [
        "2",
        "vm/1%20a/owner",
        "vm/2/owner",
    ]
    told = typed("changes()", "GOOD=1206", "NEXT=", good=good)
    assert told.splitlines()[-2:] == ["200 vm/1%20a/owner", "412 vm/2/owner"]
    assert get(lab, 0, "vm/1%20a/owner") == BINARY
    assert get(lab, 0, "vm/2/owner") == b"node-8"


def test_runbook_reads_the_oldest_revision_from_the_compaction_error() -> None:
    (script,) = examples(PAGE, "changes()")
    (pattern,) = re.findall(r'capture\("(.+?)"\)', script)
    error = json.loads(_why_ended(CompactedError("compacted", 1200), 0))["error"]
    # jq and Python spell named groups differently.
    match = re.search(pattern.replace("(?<", "(?P<"), error)
    assert match is not None
    assert match["at"] == "1200"
