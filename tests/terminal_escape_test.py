"""What comes from elsewhere steers no terminal: real programs are given such text wherever they take any."""

import json
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import trustme

from dwcp_runtime.operator.certificate_issuer import Pair, certificate
from tests.fakes.transfer_agent import issue
from tests.repository import ROOT, Repository, git, ran
from tests.worker import port

TITLE = "\x1b]0;owned\x07"
"""Gives a terminal's window another title."""

TURNED = "\u202egnp.\x9b2J\x7f"

STEERS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")


def harmless(told: str, *shown: str) -> bool:
    """Whether nothing in it steers a terminal, and these words are in it all the same."""
    found = STEERS.search(told)
    assert found is None, told[max(0, found.start() - 80) : found.end() + 20].encode("unicode_escape")
    assert all(each in told for each in shown), told
    return True


def dwcp(*words: str) -> subprocess.CompletedProcess[str]:
    return ran(sys.executable, "-m", "dwcp_runtime.cli.dwcp", *words)


@contextmanager
def receiver(folder: Path, *words: str) -> Iterator[tuple[str, list[str]]]:
    """Where a real one listens, and what it has said, once it has ended."""
    told: list[str] = []
    number = port()
    process = subprocess.Popen(
        [
            *(sys.executable, "-m", "dwcp_runtime.cli.dwcp", "receive", str(folder)),
            *("--listen", f"127.0.0.1:{number}", *words),
        ],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
    )
    try:
        assert process.stdout is not None
        assert "listening" in process.stdout.readline()
        yield f"127.0.0.1:{number}", told
    finally:
        process.terminate()
        told.append(process.communicate(timeout=30)[0])


@pytest.mark.slow
def test_the_name_of_a_file_steers_no_terminal(tmp_path: Path):
    name = f"{TITLE}{TURNED}\ndwcp: forged"
    (tmp_path / "there").mkdir()
    (tmp_path / "there" / name).write_text("x")
    with receiver(tmp_path / "there", "--insecure", "--readable") as (where, told):
        assert dwcp("get", f"{where}/{name}", str(tmp_path / "got"), "--insecure").returncode == 0
        refused = dwcp("send", str(tmp_path / "there" / name), f"{where}/", "--insecure")
    assert refused.returncode == 2
    assert harmless(refused.stderr, "x1b]0;owned")
    assert harmless(told[0], "x1b]0;owned")
    assert not any(line.startswith("dwcp: forged") for line in (refused.stderr + told[0]).splitlines())


@pytest.mark.slow
def test_what_the_runtime_is_told_steers_no_terminal(tmp_path: Path):
    words = ["network", "--insecure", "--config", f"{tmp_path}/{TITLE}{TURNED}"]
    done = ran(sys.executable, "-m", "dwcp_runtime.cli.runtime", *words)
    assert done.returncode == 2
    assert harmless(done.stderr, "owned")


@pytest.mark.slow
def test_the_name_in_a_refused_certificate_steers_no_terminal(tmp_path: Path):
    authority = trustme.CA()
    own = issue(authority, tmp_path / "own", "receiver.lab")
    stranger = issue(authority, tmp_path / "stranger", "sender.lab")
    # trustme would not write such a name.
    signer = Pair(certificate=authority.cert_pem.bytes(), key=authority.private_key_pem.bytes())
    forged = certificate(signer, [f"{TITLE}\ndwcp: forged"], time.time())
    (stranger / "tls.crt").write_bytes(forged.certificate)
    (stranger / "tls.key").write_bytes(forged.key)
    (tmp_path / "disk.img").write_text("x")
    with receiver(tmp_path / "there", "--tls", str(own), "--allow", "sender.lab") as (where, told):
        refused = dwcp(
            *("send", str(tmp_path / "disk.img"), f"{where}/disk.img", "--tls", str(stranger)),
            *("--peer", "receiver.lab"),
        )
    assert refused.returncode == 4
    assert harmless(refused.stderr)
    assert harmless(told[0], r"\x1b]0;owned\x07\ndwcp: forged")


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Repository:
    found = Repository.copy(tmp_path_factory.mktemp("repository"))
    for words in (("init", "-qb", "main"), ("add", "fleet", "generated", "argocd"), ("commit", "-qm", "all")):
        git(found.root, *words)
    return found


@pytest.mark.slow
def test_the_manifests_of_a_branch_steer_no_terminal_and_json_has_them_as_they_are(repository: Repository):
    (manifest,) = (repository.root / "generated").glob("staging/*/dwcp/dwcp/ConfigMap_*.yaml")
    text = manifest.read_text()
    value = json.dumps(f"{TITLE}{TURNED}")
    manifest.write_text(text.replace("\ndata:\n", f'\ndata:\n  {value}: "a"\n  b: {value}\n', 1))
    try:
        for form in ((), ("--markdown",), ("--html",)):
            shown = repository.novacron("diff", "main", *form)
            assert shown.returncode == 0, shown.stderr
            assert harmless(shown.stdout + shown.stderr, "1b]0;owned")
        changes = json.loads(repository.novacron("diff", "main", "--json").stdout)["verdicts"][0]["changes"]
        assert f"{TITLE}{TURNED}" in [change["new"] for change in changes]
    finally:
        manifest.write_text(text)


@pytest.mark.slow
def test_the_name_of_a_branch_steers_no_terminal(repository: Repository):
    git(repository.root, "branch", "\u202egnp")
    assert repository.novacron("diff", "\u202egnp").returncode == 0
    refused = repository.novacron("diff", f"{TITLE}{TURNED}")
    assert refused.returncode == 2
    assert harmless(refused.stdout + refused.stderr, "owned")


@pytest.mark.slow
def test_a_value_of_the_fleet_steers_no_terminal(repository: Repository):
    fleet = next((repository.root / "fleet").glob("*.yaml"))
    text = fleet.read_text()
    value = json.dumps(f"{TITLE}{TURNED}")
    fleet.write_text(f"{text}\n{value}: {value}\n")
    try:
        refused = repository.novacron("synth")
    finally:
        fleet.write_text(text)
    assert refused.returncode == 2
    assert harmless(refused.stdout + refused.stderr, "owned")
