"""A hostPath is a danger only if it adds to the access that its pod already has."""

import pytest

from tests.fakes.reviewed_change import ratings, workload


def agent(keys, other, other_mount="", keys_mount="", context=""):
    mounts = (
        f"[{{name: keys, mountPath: /keys, {keys_mount}}}, {{name: other, mountPath: /a, {other_mount}}}]"
    )
    return workload(
        "agent",
        f"containers: [{{name: main, securityContext: {{{context}}}, volumeMounts: {mounts}}}]\n"
        f"volumes:\n- {{name: keys, hostPath: {{path: {keys}}}}}\n"
        f"- {{name: other, hostPath: {{path: {other}}}}}",
    )


@pytest.mark.parametrize(
    ("pod", "is_danger"),
    [
        ({"other": "/dev", "context": "privileged: true"}, False),
        ({"other": "/"}, False),
        ({"other": "/var/", "other_mount": "readOnly: true", "keys_mount": "readOnly: true"}, False),
        ({"other": "/", "other_mount": "readOnly: true"}, True),
        ({"other": "/", "other_mount": "subPath: tmp"}, True),
        ({"other": "/var/key"}, True),
    ],
)
def test_moved_host_path_is_compared_with_the_previous_access(pod, is_danger):
    found = ratings([agent("/home/keys", **pod)], [agent("/var/keys", **pod)])
    assert ("danger pod-nearer-to-node" in found) == is_danger
