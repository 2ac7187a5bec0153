from typing import get_args

import pytest

from charts_py.contract.clouds import CLOUDS, Cloud, Provider


def test_new_provider_must_choose_its_autoscaler():
    with pytest.raises(TypeError, match="no_autoscaler_message"):
        Cloud()


def test_only_aws_accepts_the_autoscalers_that_are_configured_for_aws():
    assert [name for name, cloud in CLOUDS.items() if not cloud.no_autoscaler_message] == ["aws"]


def test_provider_setting_accepts_exactly_the_described_clouds() -> None:
    assert get_args(Provider) == tuple(CLOUDS)
