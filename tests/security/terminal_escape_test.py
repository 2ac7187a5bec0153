"""Untrusted text cannot inject terminal control sequences into the output of the real programs."""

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

from dwcp_runtime.operator.certificate_issuer import KeyPair, issue_certificate
from tests.fakes.transfer_agent import write_certificate
from tests.repository import ROOT, Repository, git, run_program
from tests.worker import port

SET_TITLE = "\x1b]0;owned\x07"
"""An escape sequence that sets the terminal's window title."""

BIDI_AND_CONTROLS = "\u202egnp.\x9b2J\x7f"

CONTROL_CHARACTERS = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")


def is_sanitized(output: str, *expected: str) -> bool:
    """Assert that `output` has no control characters, but still contains each string in `expected`."""
    match = CONTROL_CHARACTERS.search(output)
    assert match is None, output[max(0, match.start() - 80) : match.end() + 20].encode("unicode_escape")
    assert all(each in output for each in expected), output
    return True


def dwcp(*argv: str) -> subprocess.CompletedProcess[str]:
    return run_program(sys.executable, "-m", "dwcp_runtime.cli.dwcp", *argv)


@contextmanager
def receiver(directory: Path, *argv: str) -> Iterator[tuple[str, list[str]]]:
    """Run `dwcp receive`. Yield its address, and a list that gets its output after it has exited."""
    output: list[str] = []
    number = port()
    process = subprocess.Popen(
        [
            *(sys.executable, "-m", "dwcp_runtime.cli.dwcp", "receive", str(directory)),
            *("--listen", f"127.0.0.1:{number}", *argv),
        ],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
    )
    try:
        assert process.stdout is not None
        assert "listening" in process.stdout.readline()
        yield f"127.0.0.1:{number}", output
    finally:
        process.terminate()
        output.append(process.communicate(timeout=30)[0])


@pytest.mark.slow
def test_control_characters_in_a_file_name_are_escaped(tmp_path: Path):
    name = f"{SET_TITLE}{BIDI_AND_CONTROLS}\ndwcp: forged"
    (tmp_path / "there").mkdir()
    (tmp_path / "there" / name).write_text("x")
    with receiver(tmp_path / "there", "--insecure", "--readable") as (address, output):
        assert dwcp("get", f"{address}/{name}", str(tmp_path / "got"), "--insecure").returncode == 0
        refused = dwcp("send", str(tmp_path / "there" / name), f"{address}/", "--insecure")
    assert refused.returncode == 2
    assert is_sanitized(refused.stderr, "x1b]0;owned")
    assert is_sanitized(output[0], "x1b]0;owned")
    assert not any(line.startswith("dwcp: forged") for line in (refused.stderr + output[0]).splitlines())


@pytest.mark.slow
def test_control_characters_in_runtime_arguments_are_escaped(tmp_path: Path):
    argv = ["network", "--insecure", "--config", f"{tmp_path}/{SET_TITLE}{BIDI_AND_CONTROLS}"]
    result = run_program(sys.executable, "-m", "dwcp_runtime.cli.runtime", *argv)
    assert result.returncode == 2
    assert is_sanitized(result.stderr, "owned")


@pytest.mark.slow
def test_control_characters_in_a_rejected_certificate_name_are_escaped(tmp_path: Path):
    ca = trustme.CA()
    receiver_tls = write_certificate(ca, tmp_path / "own", "receiver.lab")
    stranger = write_certificate(ca, tmp_path / "stranger", "sender.lab")
    # trustme refuses to issue a certificate with such a name.
    signer = KeyPair(certificate=ca.cert_pem.bytes(), key=ca.private_key_pem.bytes())
    forged = issue_certificate(signer, [f"{SET_TITLE}\ndwcp: forged"], time.time())
    (stranger / "tls.crt").write_bytes(forged.certificate)
    (stranger / "tls.key").write_bytes(forged.key)
    (tmp_path / "disk.img").write_text("x")
    with receiver(tmp_path / "there", "--tls", str(receiver_tls), "--allow", "sender.lab") as (
        address,
        output,
    ):
        refused = dwcp(
            *("send", str(tmp_path / "disk.img"), f"{address}/disk.img", "--tls", str(stranger)),
            *("--peer", "receiver.lab"),
        )
    assert refused.returncode == 4
    assert is_sanitized(refused.stderr)
    assert is_sanitized(output[0], r"\x1b]0;owned\x07\ndwcp: forged")


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Repository:
    copy = Repository.copy(tmp_path_factory.mktemp("repository"))
    for argv in (("init", "-qb", "main"), ("add", "fleet", "generated", "argocd"), ("commit", "-qm", "all")):
        git(copy.root, *argv)
    return copy


@pytest.mark.slow
def test_diff_escapes_control_characters_in_manifests_and_json_preserves_them(repository: Repository):
    (manifest,) = (repository.root / "generated").glob("staging/*/dwcp/dwcp/ConfigMap_*.yaml")
    text = manifest.read_text()
    value = json.dumps(f"{SET_TITLE}{BIDI_AND_CONTROLS}")
    manifest.write_text(text.replace("\ndata:\n", f'\ndata:\n  {value}: "a"\n  b: {value}\n', 1))
    try:
        for form in ((), ("--markdown",), ("--html",)):
            result = repository.novacron("diff", "main", *form)
            assert result.returncode == 0, result.stderr
            assert is_sanitized(result.stdout + result.stderr, "1b]0;owned")
        changes = json.loads(repository.novacron("diff", "main", "--json").stdout)["verdicts"][0]["changes"]
        assert f"{SET_TITLE}{BIDI_AND_CONTROLS}" in [change["new"] for change in changes]
    finally:
        manifest.write_text(text)


@pytest.mark.slow
def test_control_characters_in_a_branch_name_are_escaped(repository: Repository):
    git(repository.root, "branch", "\u202egnp")
    assert repository.novacron("diff", "\u202egnp").returncode == 0
    refused = repository.novacron("diff", f"{SET_TITLE}{BIDI_AND_CONTROLS}")
    assert refused.returncode == 2
    assert is_sanitized(refused.stdout + refused.stderr, "owned")


@pytest.mark.slow
def test_control_characters_in_a_fleet_file_are_escaped(repository: Repository):
    fleet = next((repository.root / "fleet").glob("[!_]*.yaml"))
    text = fleet.read_text()
    value = json.dumps(f"{SET_TITLE}{BIDI_AND_CONTROLS}")
    fleet.write_text(f"{text}\n{value}: {value}\n")
    try:
        refused = repository.novacron("synth")
    finally:
        fleet.write_text(text)
    assert refused.returncode == 2
    assert is_sanitized(refused.stdout + refused.stderr, "owned")
