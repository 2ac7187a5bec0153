"""The keys and volumes that a region must keep while it grows."""

from __future__ import annotations

import asyncio
import base64
import secrets
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.consensus_client import ConsensusClient
from tests.harness.kubectl import Kubectl
from tests.harness.report import check_equal

_URL: Final = f"https://{names.CONSENSUS_CLIENT}.{names.NAMESPACE}.svc:{ports.CONSENSUS_HTTP.number}"
_PREFIX: Final = "api/journey/"
"""The API's certificate can always write below `api/`."""
_KEYS_PER_STEP: Final = 10


class StoredData:
    def __init__(self, kubectl: Kubectl, directory: Path) -> None:
        self._tls = directory / "client-tls"
        self._kubectl = kubectl
        self._claims = self._claim_uids()
        self.keys: dict[str, bytes] = {}

    def add_keys(self) -> None:
        asyncio.run(self._write())

    def check(self) -> None:
        check_equal("the stored keys", self.keys, asyncio.run(self._read()))
        claims = self._claim_uids()
        check_equal("deleted PersistentVolumeClaims", set(), self._claims - claims)
        self._claims = claims

    async def _write(self) -> None:
        async with self._client() as client:
            for _ in range(_KEYS_PER_STEP):
                key = f"{_PREFIX}{len(self.keys)}"
                value = secrets.token_hex(4).encode()
                await client.put(key, value)
                self.keys[key] = value

    async def _read(self) -> dict[str, bytes]:
        async with self._client() as client:
            listing = await client.list(_PREFIX)
        return {entry.key: entry.value for entry in listing}

    def _client(self) -> ConsensusClient:
        """Return a client with the API's current certificate."""
        secret = self._kubectl.get("secret", names.tls_secret(names.API), "-n", names.NAMESPACE)
        self._tls.mkdir(exist_ok=True)
        for name in names.TLS_FILES:
            (self._tls / name).write_bytes(base64.b64decode(secret["data"][name]))
        return ConsensusClient([_URL], tls=self._tls)

    def _claim_uids(self) -> set[str]:
        return {each["metadata"]["uid"] for each in self._kubectl.items("pvc", "-n", names.NAMESPACE)}
