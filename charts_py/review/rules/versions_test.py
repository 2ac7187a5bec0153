import pytest

from tests.fakes.reviewed_change import ratings, workload


@pytest.mark.parametrize(
    ("old", "new", "is_elsewhere"),
    [
        ("grafana/loki", "docker.io/grafana/loki", False),
        ("redis", "docker.io/library/redis", False),
        ("index.docker.io/redis", "library/redis", False),
        ("redis", "docker.io/bitnami/redis", True),
        ("grafana/loki", "quay.io/grafana/loki", True),
        ("localhost/redis", "docker.io/localhost/redis", True),
    ],
)
def test_spellings_of_docker_hub_are_one_registry(old, new, is_elsewhere):
    before, after = ([workload("web", f"containers: [{{name: web, image: '{n}:1.0'}}]")] for n in (old, new))
    assert ("warning image-from-elsewhere" in ratings(before, after)) == is_elsewhere


@pytest.mark.parametrize(
    ("old_image", "old_policy", "expected"),
    [
        ("registry.example.com/novacron/api:4.0.0", "IfNotPresent", {"danger image-not-pulled"}),
        ("novacron/api:4.0.0", "IfNotPresent", {"warning image-not-pulled"}),
        ("novacron/api:3.7.0", "IfNotPresent", {"danger image-not-pulled"}),
        ("novacron/api:3.7.0", "Never", set()),
    ],
)
def test_image_that_nodes_stop_pulling_is_a_danger_unless_it_already_runs(old_image, old_policy, expected):
    old, new = (
        workload("api", f"containers: [{{name: api, image: '{image}', imagePullPolicy: {policy}}}]")
        for image, policy in ((old_image, old_policy), ("novacron/api:4.0.0", "Never"))
    )
    assert {rating for rating in ratings([old], [new]) if "image-not-pulled" in rating} == expected
