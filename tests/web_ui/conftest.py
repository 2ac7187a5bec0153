"""A region and a browser for all tests of a module: both take seconds to start."""

import pytest
from playwright.sync_api import expect

from dwcp_runtime.consensus.conftest import tools  # noqa: F401 - a fixture
from tests.web_ui import harness

expect.set_options(timeout=60_000)


@pytest.fixture(scope="module")
def site(tools, tmp_path_factory):  # noqa: F811
    with harness.running_site(tmp_path_factory.mktemp("region"), tools) as started:
        yield started


@pytest.fixture(scope="module")
def chromium():
    with harness.browser() as browser:
        yield browser


@pytest.fixture
def tab(chromium):
    """An empty tab. At the end nothing may have failed or been refused in it."""
    context = chromium.new_context(permissions=["clipboard-read"])
    context.set_default_timeout(60_000)
    tab, errors = context.new_page(), []
    tab.on("pageerror", lambda error: errors.append(str(error)))
    tab.on("console", lambda message: "Security Policy" in message.text and errors.append(message.text))
    yield tab
    context.close()
    assert errors == []
