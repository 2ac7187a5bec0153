"""Store two replication schedules in the consensus member at HOST, and delete one, with release 3.7.0.

python make_schedules.py HOST
"""

import asyncio
import sys
from datetime import UTC, datetime
from pathlib import Path

from dwcp_runtime.api.replication.job_store import JobStore
from dwcp_runtime.api.replication.schedules import ScheduleRecord, ScheduleRequest
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.options import Address


def schedule(name):
    request = ScheduleRequest(image=f"{name}.img", region="lab-2", every=3600)
    return ScheduleRecord(id=name, wish=request, by="ann", next=datetime(2027, 1, 1, tzinfo=UTC))


def job_store(host):
    return JobStore(Address(host=host, port=9090), tls=Path("/nonexistent"), clocks=Clocks(""))


async def main(host):
    store = job_store(host)
    for name in ("kept", "deleted"):
        await store.add_schedule(schedule(name))
    await store.delete_schedule("deleted")
    await store.close()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
