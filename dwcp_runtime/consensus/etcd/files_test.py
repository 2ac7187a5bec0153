import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import CorruptFileError
from dwcp_runtime.consensus.etcd.files import known_members
from dwcp_runtime.consensus.etcd.formats import bolt


@pytest.fixture
def stopped_etcd(etcd, run):
    """Return the data directory of a stopped etcd and its member IDs, including one that was removed."""

    async def populate():
        async with EtcdClient(etcd.client_url) as client:
            removed = await client.add_learner("http://127.0.0.1:9")
            await client.remove(removed.id)
            # Write more keys than fit in one page.
            for number in range(300):
                await client.put(b"k%d" % number, b"v" * 100)
            return {removed.id, (await client.status()).member_id}

    member_ids = run(populate())
    etcd.process.terminate()
    etcd.process.wait()
    return etcd.data, member_ids


@pytest.mark.slow
def test_known_members_includes_removed_members(stopped_etcd):
    etcd_dir, members = stopped_etcd
    assert known_members(etcd_dir) == members
    database = (etcd_dir / "member" / "snap" / "db").read_bytes()
    assert len(bolt.items(database, b"key")) == 300
    assert bolt.items(database, b"none") == {}


@pytest.mark.slow
def test_missing_or_truncated_database_has_no_known_members(stopped_etcd, tmp_path):
    etcd_dir, _ = stopped_etcd
    assert known_members(tmp_path) == frozenset()
    database = etcd_dir / "member" / "snap" / "db"
    database.write_bytes(database.read_bytes()[:8192])
    assert known_members(etcd_dir) == frozenset()


@given(st.binary(max_size=300))
def test_random_bytes_raise_only_corrupt_file_error(content):
    with pytest.raises(CorruptFileError):
        bolt.items(content, b"members")
