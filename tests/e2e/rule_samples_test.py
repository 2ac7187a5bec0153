import pytest

from charts_py.contract.schema.load import load, rule_violations
from charts_py.contract.settings.environment import FleetFile
from tests.e2e.rule_samples import SAMPLES, SPECS, samples, settings_paths

CLASSES = {
    cls for root in (*(spec for spec, _ in SPECS.values()), FleetFile) for cls, _ in settings_paths(root)
}
RULES = {
    f"{cls.__name__}: {rule.message}": (cls, rule.message)
    for cls in CLASSES
    for rule in vars(cls).get("RULES", ())
    # The fleet reader has no previous version of a file to compare with.
    if "oldSelf" not in rule.cel
}


@pytest.mark.parametrize("name", sorted(RULES))
def test_every_rule_has_a_violating_and_a_satisfying_sample(name):
    cls, message = RULES[name]
    violated = [
        message in {each.message for each in rule_violations(load(cls, data))} for data in SAMPLES[cls]
    ]
    assert any(violated)
    assert not all(violated)


def test_samples_cover_every_path_of_a_settings_class():
    in_regions = [s for s in samples() if "acp" in str(s.object["spec"].get("regions"))]
    in_dwcp = [s for s in samples() if "acp" in str(s.object["spec"].get("dwcp"))]
    assert {each.object["kind"] for each in in_regions} == {"NovaCronCluster"}
    assert {each.object["kind"] for each in in_dwcp} == {"NovaCronCluster", "NovaCronRegion"}
