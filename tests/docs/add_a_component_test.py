"""Follow `charts_py/resources/README.md` in a copy of the repository, and check the result."""

import re
import shutil
import sys

import pytest

from tests.repository import ROOT, clone, program_output

PAGE = (ROOT / "charts_py/resources/README.md").read_text()


def code_blocks():
    return re.findall(r"```python\n(.*?)```", PAGE, flags=re.DOTALL)


@pytest.mark.long(seconds=30)
def test_guide_for_adding_a_component_works_as_written(tmp_path):
    clone(tmp_path)
    module, test, line, setting, construct = code_blocks()
    resources = tmp_path / "charts_py" / "resources"
    (resources / "region_info.py").write_text(module)
    (resources / "region_info_test.py").write_text(test)
    layers_file = resources / "region_layers.py"
    text = layers_file.read_text().replace("    namespaces,\n", "    namespaces,\n    region_info,\n")
    last_entry = "    USER_COMPONENT: "
    assert last_entry in text
    layers_file.write_text(text.replace(last_entry, line + last_entry))

    settings = tmp_path / "charts_py" / "contract" / "region.py"
    text, marker = settings.read_text(), "    drill: "
    assert marker in text
    settings.write_text(text.replace(marker, setting + marker, 1))
    charts = tmp_path / "charts_py" / "charts"
    (charts / "cluster.py").write_text(f"{(charts / 'cluster.py').read_text()}\n\n{construct}")
    text, marker = (charts / "region.py").read_text(), "    access: "
    (charts / "region.py").write_text(text.replace(marker, f"    region_info: cluster.RegionInfo\n{marker}"))
    with (tmp_path / "charts_py" / "__init__.py").open("a") as package:
        package.write('_HOMES["RegionInfo"] = "charts_py.charts.cluster"\n__all__.append("RegionInfo")\n')
    fleet = tmp_path / "fleet" / "example.yaml"
    fleet.write_text(fleet.read_text().replace("\nregions:", "\ndefaults: {contact: Ada}\nregions:", 1))

    def python(*arguments):
        return program_output(sys.executable, *arguments, cwd=tmp_path, PYTHONPATH=str(tmp_path))

    python("-m", "charts_py.cli", "synth", "--json")
    shutil.copy(tmp_path / ".novacron/fleet.schema.json", tmp_path / "schemas")  # as `make synth` does
    python("-m", "tools.docgen")
    repository_tests = (
        "tests/docs/systems_table_test.py",
        "tests/released/fleet_test.py",
        "tools/docgen/pages_test.py",
    )
    python("-m", "pytest", "-q", "charts_py/resources/region_info_test.py", *repository_tests)

    program = (
        "from charts_py import *; print(RegionApp(load_region('local')).core.region_info.config_map.name)"
    )
    assert python("-c", program) == "novacron-region-info\n"
    assert "contact" in (tmp_path / ".novacron" / "fleet.schema.json").read_text()
    assert "Ada" in python("-m", "charts_py.cli", "explain", "example.regions.local.contact")

    before = {path.relative_to(ROOT) for path in (ROOT / "generated").rglob("*.yaml")}
    after = {path.relative_to(tmp_path) for path in (tmp_path / "generated").rglob("*.yaml")}
    new = "core/region-info/ConfigMap_novacron_novacron-region-info.yaml"
    assert {path.as_posix().split("/", 3)[3] for path in after - before} == {new}
    assert len(after - before) == len(list((ROOT / "generated").glob("*/*")))
