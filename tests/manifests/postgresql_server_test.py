"""A real PostgreSQL server accepts the generated parameters."""

import pytest

from charts_py.contract.settings.databases import Postgresql
from charts_py.resources.postgresql import postgresql
from tests.fakes.postgresql_server import running_postgresql


@pytest.mark.long(seconds=6)
def test_postgresql_starts_with_the_generated_parameters() -> None:
    parameters = postgresql.parameters(Postgresql())
    configuration = "".join(f"{name} = '{value}'\n" for name, value in parameters.items())
    with running_postgresql({"postgresql.conf": configuration}, "-c listen_addresses=") as sql:
        output = sql(
            "SELECT name, current_setting(name) FROM pg_settings WHERE source = 'configuration file'"
        )
    assert dict(line.split("=", 1) for line in output.splitlines()) == parameters
