import pytest

from tests.e2e.argo_scenario import Round
from tests.e2e.kubectl import Object
from tests.harness.report import CheckError

OLD, NEW = "a" * 40, "b" * 40


def application(told: str, runs: str, *, health: str = "Healthy") -> Object:
    status = {"sync": {"status": "Synced", "revision": runs}, "health": {"status": health}}
    return {"spec": {"source": {"targetRevision": told}}, "status": status}


def round_of_two() -> Round:
    return Round(names=["us", "eu"], revision=NEW)


def test_a_region_may_begin_once_the_one_ahead_is_done() -> None:
    watched = round_of_two()
    for us, eu in (
        (application(NEW, OLD), application(OLD, OLD)),
        (application(NEW, NEW), application(NEW, OLD)),
        (application(NEW, NEW), application(NEW, NEW)),
    ):
        assert watched.done < {"us", "eu"}
        watched.look({"us": us, "eu": eu})
    assert watched.done == {"us", "eu"}


@pytest.mark.parametrize(
    "ahead", [application(OLD, OLD), application(NEW, OLD), application(NEW, NEW, health="Progressing")]
)
def test_a_region_that_begins_early_is_found(ahead: Object) -> None:
    with pytest.raises(CheckError, match="eu was given bbbbbbbb while us did not run it yet"):
        round_of_two().look({"us": ahead, "eu": application(NEW, OLD)})
