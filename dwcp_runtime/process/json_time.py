"""The type of a time in the JSON that the runtime's programs exchange."""

from __future__ import annotations

from datetime import datetime
from typing import Annotated

from msgspec import Meta

type Time = Annotated[datetime, Meta(tz=True)]
"""A timezone-aware time, as OpenAPI's `date-time` format requires."""
