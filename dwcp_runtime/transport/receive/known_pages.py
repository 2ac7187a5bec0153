"""Find data that need not be sent because it is already in the stage, a local image or a baseline."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

from dwcp_runtime.encoding.baseline import BaselineFile
from dwcp_runtime.encoding.decoder import ResolveKnown
from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Query


class KnownPages:
    """The pages that the sender of one file may refer to. Call the blocking methods from a worker thread."""

    def __init__(self, staging: Staging, inventory: Inventory | None) -> None:
        self.baseline: BaselineFile | None = None
        self._staging = staging
        self._inventory = inventory

    def open_baseline(self, root: bytes | None) -> None:
        """Open the image with this root digest, if there is one. This call blocks.

        The file is stored in `baseline` rather than returned, because the task that waits for the thread may
        be cancelled.
        """
        if self._inventory is None or root is None:
            return
        path = self._inventory.find(root)
        with suppress(OSError):
            self.baseline = BaselineFile(path) if path else None

    @property
    def count(self) -> int:
        """The number of pages that a query can match."""
        if self._staging.inherited_pages(0) is not None:
            return self._staging.block_map.durable_bytes // PAGE
        return self._inventory.pages if self._inventory else 0

    def look_up(self, query: Query) -> tuple[bytes, ResolveKnown | None]:
        """Return the bitmap of known pages, and a function that reads them. This call blocks.

        Raises:
            DwcpError: `malformed` if the query is for pages beyond the file.
        """
        queried, pages = query.fingerprints, -(-self._staging.request.block_size // PAGE)
        if query.index >= self._staging.blocks or len(queried) > pages:
            raise DwcpError(
                ErrorCode.MALFORMED,
                f"the query for {len(queried)} pages of block {query.index} is out of range; the file has "
                f"{self._staging.blocks} blocks of {pages} pages",
            )
        if (inherited := self._staging.inherited_pages(query.index)) is not None:
            return inherited.known(queried), inherited.read
        if self._inventory is None:
            return bytes(-(-len(queried) // 8)), None
        known, locations = self._inventory.lookup(queried)
        return known, partial(self._inventory.read, locations)

    def close(self) -> None:
        if self.baseline is not None:
            self.baseline.close()
