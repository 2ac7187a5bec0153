import json

import pytest
from packaging.requirements import Requirement

from charts_py.starter.requirement import requirement

COMMIT = "c0ffee" * 6 + "c0ff"
GIT = {"vcs_info": {"vcs": "git", "commit_id": COMMIT}}


@pytest.mark.parametrize(
    ("origin", "url", "local"),
    [
        (
            {"url": "https://git.example.com/n.git", **GIT},
            f"git+https://git.example.com/n.git@{COMMIT}",
            False,
        ),
        (
            {"url": "ssh://git@git.example.com/all.git", "subdirectory": "vendor/n", **GIT},
            f"git+ssh://git@git.example.com/all.git@{COMMIT}#subdirectory=vendor/n",
            False,
        ),
        (
            {"url": "http://files.example.com/n.whl", "archive_info": {}},
            "http://files.example.com/n.whl",
            False,
        ),
        ({"url": "file:///srv/my%20clone", "dir_info": {"editable": True}}, "file:///srv/my%20clone", True),
        ({"url": "file:///srv/n.whl", "archive_info": {}}, "file:///srv/n.whl", True),
        ({"url": "file:///srv/clone", **GIT}, f"git+file:///srv/clone@{COMMIT}", True),
    ],
)
def test_requirement_points_to_the_origin_and_advises_only_if_that_is_local(origin, url, local):
    result = requirement(json.dumps(origin), "3.0.0")
    (line,) = (line for line in result.text.splitlines() if not line.startswith("#"))
    assert (Requirement(line).name, Requirement(line).url) == ("novacron", url)
    assert bool(result.advice) is local


def test_unknown_origin_gives_advice_instead_of_a_bare_requirement():
    text = requirement(None, "3.0.0").text
    assert all(line.startswith("#") for line in text.splitlines())
    assert "novacron==3.0.0" in text
