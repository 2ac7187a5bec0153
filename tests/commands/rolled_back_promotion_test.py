"""Promoting an image from which a region was rolled back is a danger."""

import pytest

from tests.in_process_cli import novacron, novacron_output
from tests.repository import git
from tests.review.overridden_fleet import web
from tests.review.small_fleet import FLEET, SmallFleet, risks

pytestmark = pytest.mark.slow

DANGER = "danger image-rolled-back Deployment"


class TwoEnvironments(SmallFleet):
    def set_image(self, environment, tag, team="shop"):
        self.write(
            {f"fleet/images/{team}/{environment}.yaml": f"web: {{image: 'example.com/{team}/web:{tag}'}}\n"}
        )

    def merge(self):
        """Merge the changes as a pull request, and return the merge commit."""
        self.set_objects()
        git(self.root, "switch", "--quiet", "--force-create", "change")
        self.commit()
        git(self.root, "switch", "--quiet", "main")
        git(self.root, "merge", "--quiet", "--no-ff", "--no-edit", "change")
        return git(self.root, "rev-parse", "HEAD").strip()

    def override(self, environment, action):
        novacron_output(
            self, "override", f"--environment={environment}", "--layer=app/shop", "--region=east", action
        )
        self.set_objects()
        self.report(code=0)
        self.merge()

    def promote(self, team="shop", *, is_rolled_back):
        result = novacron(self, "release", "--from=lab", f"--namespace={team}")
        assert "now run" in result.stdout
        assert ("was rolled back" in result.stderr) == is_rolled_back
        self.set_objects()
        assert (DANGER in risks(self.report(code=int(is_rolled_back)))) == is_rolled_back


@pytest.fixture
def fleet(tmp_path):
    """Both teams have released 2.0 in the lab, with the last commit."""
    fleet = TwoEnvironments.uncommitted(tmp_path)
    lab = (tmp_path / FLEET).read_text()
    production = (
        lab.replace("lab", "production").replace("east}", "east, cluster: a}").replace("west", "north")
    )
    fleet.write({"fleet/production.yaml": production})
    for team in ("shop", "payments"):
        fleet.write({f"fleet/manifests/_all/{team}/web.yaml": [web(f"example.com/{team}/web", team)]})
        fleet.set_image("lab", "1.0", team)
        fleet.set_image("production", "1.0", team)
    fleet.set_objects()
    fleet.commit()
    for team in ("shop", "payments"):
        fleet.set_image("lab", "2.0", team)
    fleet.merge()
    return fleet


def test_only_the_rolled_back_image_of_that_team_is_a_danger(fleet):
    fleet.override("lab", "--commit=HEAD^")
    fleet.promote("payments", is_rolled_back=False)
    fleet.promote(is_rolled_back=True)
    fleet.set_image("lab", "2.1")
    fleet.promote(is_rolled_back=False)


def test_image_is_accepted_once_its_region_rejoins_with_it(fleet):
    fleet.override("lab", "--commit=HEAD^")
    fleet.override("lab", "--remove")
    fleet.promote(is_rolled_back=False)


def test_second_promotion_after_a_finished_rollback_is_a_danger(fleet):
    fleet.promote(is_rolled_back=False)
    fleet.merge()
    fleet.override("production", "--commit=HEAD^")
    fleet.set_image("production", "1.0")
    fleet.merge()
    fleet.override("production", "--remove")
    fleet.promote(is_rolled_back=True)


def test_shallow_clone_says_that_it_cannot_check(fleet, tmp_path_factory):
    fleet.override("lab", "--commit=HEAD^")
    clone = TwoEnvironments(root=tmp_path_factory.mktemp("shallow"))
    git(fleet.root, "clone", "--quiet", "--depth=1", fleet.root.as_uri(), str(clone.root))
    assert "git fetch --unshallow" in novacron(clone, "release", "--from=lab").stderr
    clone.set_objects()
    assert any(
        "could not check whether a region was rolled back" in note for note in clone.report(code=0)["notes"]
    )
