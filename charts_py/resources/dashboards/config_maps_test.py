import re
from pathlib import Path

from charts_py.contract.settings.platform import Prices
from charts_py.resources.dashboards import config_maps

PAGE = Path(__file__).parents[3] / "docs/guides/monitoring.md"


def test_monitoring_guide_lists_every_dashboard_and_no_others() -> None:
    rows = re.findall(r"^\| (NovaCron: [^|]+) \|", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    boards = config_maps.enabled_dashboards(
        has_agents=True, prices=Prices(cpu="20", memory="3", volumes="0.10")
    )
    assert sorted(rows) == sorted(board.title for board in boards)
