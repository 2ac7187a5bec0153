import ast
from pathlib import Path

import pytest

from charts_py.restore import find_data, measure


@pytest.mark.parametrize("script", [find_data, measure])
def test_script_for_a_helper_pod_needs_only_the_python_of_the_last_releases_image(script):
    tree = ast.parse(Path(script.__file__).read_text(), feature_version=(3, 11))

    imported = {node.module for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
    assert not [name for name in imported if name.startswith("charts_py")]
