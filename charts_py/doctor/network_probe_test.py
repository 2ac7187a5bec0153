import json
from dataclasses import replace

import pytest

from charts_py.doctor import network_probe
from charts_py.kubectl import Kubectl
from tests.lab import lab
from tests.repository import write_program

KUBECTL = """
case "$*" in
  *secrets/absent*) echo 'Error from server (NotFound): absent' >&2; exit 1;;
  *secrets/forbidden*) echo 'Error from server (Forbidden): forbidden' >&2; exit 1;;
  *secrets/rejected*) name=rejected;;
  *secrets/working*) name=working;;
  *) read -r body
     case "$body" in *rejected*) echo 'exceeded quota' >&2; exit 1;; esac
     echo "$body" >>"$0.created"; exit;;
esac
printf '{"metadata": {"name": "%s"}, "type": "Opaque", "data": {"token": "c2VjcmV0"}}' $name
"""


@pytest.mark.parametrize(
    ("name", "reason"),
    [("absent", "does not exist"), ("forbidden", "may not read it"), ("rejected", "exceeded quota")],
)
def test_unusable_pull_secret_is_a_warning_and_others_are_copied(tmp_path, monkeypatch, capsys, name, reason):
    write_program(tmp_path / "kubectl", KUBECTL)
    monkeypatch.setattr("charts_py.kubectl.find_program", lambda root, program: str(root / program))
    region = lab(pods=replace(lab().pods, image_pull_secrets=(name, "working")))

    network_probe._copy_pull_secrets(region, Kubectl(tmp_path, "lab"))

    (warning,) = capsys.readouterr().err.splitlines()
    assert warning.startswith(f"warning: testing without the pull Secret novacron/{name}: ")
    assert reason in warning
    assert "c2VjcmV0" not in warning
    assert json.loads((tmp_path / "kubectl.created").read_text())["metadata"]["name"] == "working"
