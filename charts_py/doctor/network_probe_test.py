from dataclasses import replace

import pytest

from charts_py.doctor import network_probe
from charts_py.kubectl import ApiResponse, Kubectl
from tests.lab import lab


class Cluster(Kubectl):
    """Responds according to the name of the Secret."""

    context = "lab"

    def __init__(self):
        self.created = []

    def connect(self):
        return self._respond

    def _respond(self, method, path, body=None):
        if method == "GET":
            name = path.rpartition("/")[2]
            secret = {"metadata": {"name": name}, "type": "Opaque", "data": {"token": "c2VjcmV0"}}
            return ApiResponse(
                status={"absent": 404, "forbidden": 403}.get(name, 200), body=secret, warnings=()
            )
        if body["metadata"]["name"] == "rejected":
            return ApiResponse(status=403, body={"message": "exceeded quota"}, warnings=())
        self.created.append(body["metadata"]["name"])
        return ApiResponse(status=201, body=body, warnings=())


@pytest.mark.parametrize(
    ("name", "reason"),
    [("absent", "does not exist"), ("forbidden", "may not read it"), ("rejected", "exceeded quota")],
)
def test_unusable_pull_secret_is_a_warning_and_others_are_copied(capsys, name, reason):
    cluster = Cluster()
    region = lab(pods=replace(lab().pods, image_pull_secrets=(name, "working")))

    network_probe._copy_pull_secrets(region, cluster)

    (warning,) = capsys.readouterr().err.splitlines()
    assert warning.startswith(f"warning: testing without the pull Secret novacron/{name}: ")
    assert reason in warning
    assert "c2VjcmV0" not in warning
    assert cluster.created == ["working"]
