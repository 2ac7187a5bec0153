"""Search the built documentation site in Chromium."""

import shutil
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import quote_plus, urlsplit

import pytest

from tests.repository import ROOT, program_output
from tests.web_ui.harness import CHROMIUM, browser

ZENSICAL = ROOT / ".novacron/docs-venv/bin/zensical"

pytestmark = [
    pytest.mark.slow,
    pytest.mark.needs(CHROMIUM),
    pytest.mark.skipif(not ZENSICAL.exists(), reason="needs the site generator: make docs"),
]

FIRST_RESULTS = {
    "failover": "/guides/vm-failover/",
    "diff": "/guides/pull-request-diffs/",
    "pull request": "/guides/pull-request-diffs/",
    "upgrade": "/guides/upgrade-and-rollback/",
    "Slack": "/guides/monitoring/",
    "cluster size": "/getting-started/prerequisites/",
}


@pytest.fixture
def site_url(tmp_path):
    shutil.copytree(ROOT / "docs", tmp_path / "docs")
    shutil.copy(ROOT / "mkdocs.yml", tmp_path)
    program_output(ZENSICAL, "build", cwd=tmp_path)
    handler = partial(SimpleHTTPRequestHandler, directory=tmp_path / ".novacron/site")
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


def test_common_searches_find_their_guide_first(site_url):
    """The search ranks a heading higher the earlier the query appears in it. To fix a failure, rename one."""
    first_results = {}
    with browser() as chromium:
        tab = chromium.new_page()
        tab.set_default_timeout(120_000)
        for query in FIRST_RESULTS:
            tab.goto(site_url)  # A new page cannot show the results of the previous query.
            tab.get_by_role("button", name="Search").first.click()
            tab.get_by_role("combobox").fill(query)
            link = tab.locator(f'[role=option][href*="?h={quote_plus(query)}"]').first
            first_results[query] = urlsplit(link.get_attribute("href")).path
    assert first_results == FIRST_RESULTS
