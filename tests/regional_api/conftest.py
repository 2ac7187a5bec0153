"""Makes the fixture of the API tests available here."""

from dwcp_runtime.api.conftest import api

__all__ = ["api"]
