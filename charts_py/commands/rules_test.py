import json

from charts_py.cli import main
from charts_py.contract.risks import RISK_DOCS


def test_json_output_includes_the_risks(capsys):
    assert main(["rules", "--json"]) == 0
    assert RISK_DOCS.items() <= json.loads(capsys.readouterr().out).items()


def test_text_output_shows_the_default_severity(capsys):
    assert main(["rules"]) == 0
    rows = [line.split()[:2] for line in capsys.readouterr().out.splitlines()]
    assert ["requests-missing", "warning"] in rows
    assert ["schema", "error"] in rows
