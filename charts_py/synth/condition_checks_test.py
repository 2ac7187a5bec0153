import dataclasses
import typing

from charts_py.contract.schema.json_schema import field_types
from charts_py.contract.schema.setting import setting_info
from charts_py.contract.settings.environment import FleetFile
from charts_py.synth.condition_checks import CHECKS


def conditions_below(annotation):
    for argument in typing.get_args(annotation):
        yield from conditions_below(argument)
    if dataclasses.is_dataclass(annotation):
        for field in dataclasses.fields(annotation):
            yield from setting_info(field).only_if
            yield from conditions_below(field_types(annotation)[field.name])


def test_every_condition_of_a_setting_has_a_check():
    declared = set(conditions_below(FleetFile))
    assert len(declared) > 30
    assert declared - CHECKS.keys() == set()
