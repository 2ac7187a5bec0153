import pytest

from charts_py.contract.schema.load import load
from charts_py.contract.settings.dwcp import Dwcp


def test_load_rejects_unknown_setting_and_names_it():
    with pytest.raises(TypeError, match="Amst has no setting minStrems"):
        load(Dwcp, {"amst": {"minStrems": 4}})
