"""Hosts that bring copies get certificates of the operator, where no cert-manager is."""

from charts_py.contract import labels, names
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.process.tls_check import why_refused
from tests.operator.fake_region import operated, operator, region, until

SECRET = names.DWCP_HOSTS


def files(played, host):
    """A host's own part of the Secret."""
    found = played.secret(SECRET)
    return {file: found.get(names.host_file(host, file)) for file in names.TLS_FILES}


async def test_a_host_has_a_certificate_for_as_long_as_the_fleet_file_names_it(tmp_path):
    async with operated(tmp_path) as played:
        await played.change(store_hosts=[{"name": "kvm-1.example"}])
        await until(lambda: played.condition("Ready")[0] == "True" and played.secret(SECRET))
        first = files(played, "kvm-1.example")
        for name, content in first.items():
            (tmp_path / name).write_bytes(content)
        agents = played.secret(names.tls_secret(names.DWCP))
        assert why_refused(tmp_path, agents["ca.crt"]) is None

        await played.change(store_hosts=[{"name": "kvm-1.example"}, {"name": "kvm-2.example"}])
        await until(lambda: all(files(played, "kvm-2.example").values()))
        assert files(played, "kvm-1.example") == first
        assert files(played, "kvm-2.example")["tls.key"] != first["tls.key"]

        await played.change(store_hosts=[{"name": "kvm-2.example"}])
        await until(lambda: not any(files(played, "kvm-1.example").values()))
        assert all(files(played, "kvm-2.example").values())


async def test_a_tree_of_an_older_version_lets_nobody_look_at_the_secret(tmp_path):
    async with region(tmp_path) as played:
        await played.deliver()
        del played.find(kind.DAEMON_SETS, names.DWCP)["metadata"]["annotations"][labels.ISSUE_FOR_HOSTS]
        await played.change(store_hosts=[{"name": "kvm-1.example"}])
        async with operator(played):
            await until(lambda: played.condition("Ready")[0] == "True")
        assert SECRET not in {use.name for use in played.server.uses}
