"""An asyncio client for a region's etcd cluster, for programs that store state, locks or jobs there.

```python
members = ["https://member-0:9090", "https://member-1:9090", "https://member-2:9090"]
async with ConsensusClient(members, tls=Path("/etc/novacron-tls")) as client:
    revision = await client.put("vm/42/owner", b"node-7", if_revision=ABSENT)
```
"""

# Start reading at `client.py`. `entries.py` and `errors.py` define its results and errors, and `lease.py` its
# leases. `claim.py` acquires a lock. `member_pool.py` chooses a member for each request, and `wire.py`
# encodes requests and parses responses. `status.py` defines the status document that the agents serve.

from dwcp_runtime.consensus_client.client import ConsensusClient
from dwcp_runtime.consensus_client.entries import (
    ABSENT,
    Changes,
    Committed,
    Delete,
    DeletePrefix,
    Entry,
    Listing,
    Put,
)
from dwcp_runtime.consensus_client.errors import (
    ConflictError,
    ConsensusError,
    HistoryLostError,
    LeaseEndedError,
    NotDoneError,
    RefusedError,
    UnknownOutcomeError,
)
from dwcp_runtime.consensus_client.lease import Lease

__all__ = [
    "ABSENT",
    "Changes",
    "Committed",
    "ConflictError",
    "ConsensusClient",
    "ConsensusError",
    "Delete",
    "DeletePrefix",
    "Entry",
    "HistoryLostError",
    "Lease",
    "LeaseEndedError",
    "Listing",
    "NotDoneError",
    "Put",
    "RefusedError",
    "UnknownOutcomeError",
]
