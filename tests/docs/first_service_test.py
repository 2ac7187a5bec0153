"""Follow the service tutorial. The commands that need a cloud or a cluster only record their arguments."""

import json
import re

import pytest
import yaml

from tests.docs.tutorial import TutorialUser, blocks
from tests.fakes.waivers import paste_waiver
from tests.repository import ROOT, SERVICE_EXAMPLE, Repository, git

PAGE = "docs/getting-started/first-service.md"
ENVIRONMENTS = ("staging", "production")

STAND_INS = """\
record() { echo "$*" >> ../calls; }
argocd() { record argocd "$@"; }
aws() { record aws "$@" "$(cat)"; }
curl() { record curl "$@" "$(cat)"; }
docker() { test -f "${!#}/Dockerfile" && record docker "$@"; }
novacron() {
  case $1 in connect | status) record novacron "$@" ;; images) ;; *) command novacron "$@" ;; esac
}
"""
CLONE = "git clone --quiet --depth 1 https://github.com/novacron/novacron.git ../novacron"


def named_file(text):
    """Return the path in the first line of a block, and the rest of the block."""
    header, _, content = text.partition("\n")
    return header.removeprefix("# "), content


def test_files_of_the_tutorial_and_the_readme_are_those_of_the_example():
    shown = [
        block.text for block in blocks(PAGE) + blocks("README.md") if block.language in ("yaml", "python")
    ]
    files = [named_file(text) for text in shown]
    assert len(files) == 6
    assert files == [(path, (SERVICE_EXAMPLE / path).read_text()) for path, _ in files]


def follow(user, step):
    """Run the blocks of a numbered step, and save a waiver where the page shows one."""
    for block in (each for each in blocks(PAGE) if each.step.startswith(f"{step}.")):
        if block.language != "bash":
            path, content = named_file(block.text)
            (user.directory / path).write_text(content)
            continue
        script = block.text.replace(CLONE, 'ln -s "$CHECKOUT" ../novacron')
        if "novacron images" in script:
            user.release()
        user.check_output(block, user.run(STAND_INS + script))
        if "commit this waiver" in block.shown:
            waiver = paste_waiver(user.directory, json.loads(user.run("novacron diff --json")))
            assert {each["rule"] for each in yaml.safe_load(waiver.read_text())["accepts"]} == {
                "service-exposed"
            }
        if "rolling restart" in block.shown:
            (other,) = (each for each in ENVIRONMENTS if each not in block.shown)
            assert git(user.directory, "diff", "--name-only", f"generated/{other}") == ""
            user.run("git commit --quiet --all -m Release && git push --quiet")


@pytest.mark.long(seconds=60)
def test_tutorial_takes_the_service_from_init_to_production(tmp_path):
    origin, work = tmp_path / "origin.git", tmp_path / "work"
    git(tmp_path, "init", "--quiet", "--bare", "--initial-branch=main", origin)
    work.mkdir()
    user = TutorialUser(directory=work, origin=origin.as_uri(), environment={"CHECKOUT": str(ROOT)})
    for step in (1, 2, 3):
        follow(user, step)
    user.run("novacron diff --fail-on danger")
    git(origin, "branch", "--force", "main", "add-links")
    for step in (4, 5):
        follow(user, step)

    calls = (tmp_path / "calls").read_text()
    stored = {
        name: [*json.loads(value)]
        for name, value in re.findall(r"^aws .*--name (\S+) .*?({.*})", calls, re.M)
    }
    needed = json.loads(user.run("novacron secrets --json"))
    # The entry of the API's tokens is optional.
    assert stored == {each["entry"]: each["keys"] for each in needed if each["name"] != "novacron-api-tokens"}

    generated = b"".join(Repository(root=work).generated_files().values()).decode()
    (image,) = set(re.findall(r"image: (\S+/links:\S+)", generated))
    assert image.endswith(":1.1.0") and f"--tag {image} " in calls
    (host,) = set(re.findall(r"^curl .* https://(\S+)/docs", calls, re.M))
    assert f"- ./{host}\n" in generated
