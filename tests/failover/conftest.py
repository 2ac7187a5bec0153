"""Fixtures of the failover tests."""

import pytest

from tests.fakes.target_host import install_programs


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    directory = tmp_path_factory.mktemp("programs")
    install_programs(directory)
    return directory
