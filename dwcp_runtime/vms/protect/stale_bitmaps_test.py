from dwcp_runtime.vms.protect.domain import Domain
from dwcp_runtime.vms.protect.stale_bitmaps import abandoned_prefixes
from dwcp_runtime.vms.protect.state_directory import bitmap_key, bitmap_keys, digest_file

UUID = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"


def test_only_keys_of_other_names_for_same_receiver_are_abandoned(tmp_path):
    for name in ("old name", "web", "7", UUID, UUID.upper().replace("-", "")):
        digest_file(tmp_path, name, "there:1").touch()
    digest_file(tmp_path, "older", "second:1").touch()
    domain = Domain(domain_id=7, name="web", uuid=UUID, disks=(), has_iothreads=False)
    prefixes = abandoned_prefixes(bitmap_keys(tmp_path, "there:1"), domain)
    assert prefixes == (f"dwcp-{bitmap_key('old name', 'there:1')}-",)
