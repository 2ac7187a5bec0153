"""Run real Redis servers with the generated configuration, probes and sidecar."""

import json
import re
import ssl
import subprocess
import time

import pytest

from charts_py.contract import names
from charts_py.contract.access import certificates
from charts_py.resources import redis
from dwcp_runtime.operator import certificate_issuer
from tests import worker
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.manifests.redis_pods import PORT, REGION, Pod
from tests.repository import ROOT, program_output

pytestmark = pytest.mark.needs("redis-server")

KUBECTL = """
kubectl() {
  case $3 in
    get) ls -d novacron-redis-${8#*role=}-? ;;
    exec) (
      cd $6; shift 9
      command="${*/localhost/$(sed -n 's/^bind //p' redis.conf)}"
      REDISCLI_AUTH=$(cat sidecar-password) ${command/ \\/tls/ tls}
    ) ;;
    delete) touch $6/deleted; while [ -e $6/deleted ]; do sleep 0.2; done ;;
  esac
}
"""
"""Stands in for kubectl in the directory of the pods. The test replaces a pod that is marked as deleted."""


@pytest.fixture
def pods():
    """Three leaders and then their followers, which are not started yet."""
    ca = certificate_issuer.create_ca("lab", "lab-1", time.time())
    network = worker.network()
    with Supervisor() as supervisor:
        pods = []
        for role in ("leader", "follower"):
            for index in range(3):
                pods.append(
                    Pod(supervisor, f"{names.REDIS}-{role}-{index}", f"{network}.{len(pods) + 1}", ca)
                )
        yield pods


@pytest.fixture
def pod(pods):
    pods[0].start("old")
    pods[0].cli("cluster", "addslotsrange", "0", "16383")
    return pods[0]


@pytest.fixture
def cluster(pods):
    for pod in pods:
        pod.start("old")
    create_cluster(pods[:3])
    for leader, follower in zip(pods[:3], pods[3:], strict=True):
        add_replica(leader, follower)
    eventually(lambda: all(pod.is_replicating() for pod in pods[3:]))
    eventually(lambda: all(pod.cli("cluster", "nodes").count("slave") == 3 for pod in pods))
    return pods


def eventually(condition):
    wait_until("the condition holds", condition, seconds=60)


def create_cluster(leaders):
    addresses = [f"{pod.host}:{PORT}" for pod in leaders]
    assert "All 16384 slots covered" in leaders[0].cli("--cluster", "create", *addresses, "--cluster-yes")


def add_replica(master, replica):
    replica.cli("cluster", "meet", master.host, str(PORT))
    identity = master.cli("cluster", "myid")
    eventually(lambda: replica.cli("cluster", "replicate", identity) == "OK")


def rotate(pods, password):
    for pod in pods:
        pod.mount_password(password)
    eventually(lambda: all(pod.cli("config", "get", "masterauth").split()[-1] == password for pod in pods))
    assert all(pod.accepts(password) for pod in pods)


def documented_rotation(stand_ins):
    blocks = re.findall("```bash\n(.*?)```", (ROOT / "docs/guides/redis.md").read_text(), re.DOTALL)
    (commands,) = (block for block in blocks if "cluster failover" in block)
    return ["bash", "-c", f"CLUSTER=lab\n{stand_ins}\n{commands}"]


@pytest.mark.long(seconds=1)
def test_redis_is_configured_as_a_cache(pod):
    assert pod.cli("config", "get", "maxmemory").split() == ["maxmemory", str(8 * 1024**3)]
    assert pod.cli("config", "get", "maxmemory-policy").split()[1] == "allkeys-lru"
    assert pod.cli("config", "get", "save") == "save"
    assert f"slave {1024**3} 0 0" in pod.cli("config", "get", "client-output-buffer-limit")


@pytest.mark.long(seconds=45)
def test_replica_replaced_during_a_rotation_takes_over_without_losing_a_key(cluster):
    master, other, _, replica, *_ = cluster
    rotate([replica], "new")
    assert not master.accepts("new")
    assert master.cli("set", "b", "kept") == "OK"
    eventually(lambda: replica.cli("dbsize") == "1")

    replica.replace("new")
    rotate(cluster, "new")
    eventually(replica.is_replicating)
    master.server.kill()
    eventually(lambda: other.cli("-a", "new", "-c", "get", "b") == "kept")
    assert not list(master.directory.parent.glob("*/*.rdb"))


@pytest.mark.long(seconds=80)
def test_documented_rotation_revokes_the_old_password_and_keeps_the_keys(cluster):
    leaders = dict(zip("bca", cluster[:3], strict=True))
    for key, leader in leaders.items():
        assert leader.cli("set", key, "kept") == "OK"
    rotate(cluster, "new")

    supervisor = cluster[0].supervisor
    shell = supervisor.start("guide", documented_rotation(KUBECTL), cwd=supervisor.directory)

    def replace_deleted_pods():
        for pod in cluster:
            if (pod.directory / "deleted").exists():
                pod.replace("new")
                (pod.directory / "deleted").unlink()
        return shell.handle.poll()

    assert wait_until("the commands finish", replace_deleted_pods, details=shell.log_tail) == 0
    assert shell.log_tail().rstrip().endswith("Done")
    for pod in cluster:
        assert pod.accepts("new")
        assert not pod.accepts("old")
    for key, leader in leaders.items():
        assert leader.cli("get", key) == "kept"
    eventually(lambda: all(pod.is_replicating() for pod in cluster[3:]))


@pytest.mark.parametrize(
    ("pods_listed", "message"),
    [
        ("", "Found no Redis leader pods. Check the context lab."),
        ("pod/novacron-redis-leader-0", "Timed out: is_master pod/novacron-redis-leader-0"),
    ],
)
def test_documented_rotation_names_the_cause_of_a_failure(pods_listed, message):
    stand_ins = f"""
        kubectl() {{ [ $3 = get ] && echo {pods_listed}; }}
        sleep() {{ SECONDS=$((SECONDS + 600)); }}
    """
    result = subprocess.run(
        documented_rotation(stand_ins), capture_output=True, text=True, timeout=30, check=False
    )
    assert result.returncode == 1
    assert (result.stdout + result.stderr).strip() == message


@pytest.mark.long(seconds=20)
def test_repeated_and_undone_rotations_survive_restarts_of_either_container(pod):
    rotate([pod], "second")
    pod.sidecar.kill()
    third = "-$third*&;#"
    pod.start_sidecar(third)
    rotate([pod], third)
    assert pod.is_live()
    assert pod.is_ready()

    # This rotation is undone before it reaches the volume.
    pod.server.kill()
    pod.start_server("undone")
    rotate([pod], third)
    assert pod.accepts("old"), "the exporter still has the first password"
    rotate([pod], "old")


@pytest.mark.long(seconds=2)
def test_empty_secret_does_not_become_a_password(pods):
    pod = pods[0]
    pod.mount_password("")
    pod.start_server("old")
    pod.start_sidecar("old")
    eventually(lambda: pod.name in pod.cli("config", "get", "cluster-announce-hostname"))
    assert not pod.accepts("")
    assert pod.cli("config", "get", "masterauth").split() == ["masterauth", "old"]


@pytest.mark.long(seconds=15)
def test_replica_is_live_but_not_ready_during_a_full_sync(pod, pods):
    eventually(lambda: "cluster_state:ok" in pod.cli("cluster", "info"))
    pod.cli("config", "set", "rdbcompression", "no")
    pod.cli("eval", "for i = 1, 3000 do redis.call('set', '{a}' .. i, ARGV[1]) end", "1", "a", "x" * 1024)
    replica = pods[3]
    replica.start("old")
    replica.cli("config", "set", "key-load-delay", "20000", "loading-process-events-interval-bytes", "1024")
    add_replica(pod, replica)

    eventually(lambda: replica.cli("ping").startswith("LOADING"))
    rotate([replica], "new")
    assert replica.is_live()
    assert not replica.is_ready()

    replica.cli("config", "set", "key-load-delay", "0")
    eventually(replica.is_ready)
    assert replica.cli("dbsize") == "3000"
    replica.server.kill()
    assert not replica.is_live()


@pytest.mark.long(seconds=2)
def test_redis_reloads_a_renewed_certificate_without_a_restart(pod):
    before = ssl.get_server_certificate((pod.host, PORT))
    pod.renew_certificate()
    command = pod.localize(redis.RELOAD)
    assert program_output("sh", "-c", command, cwd=pod.directory, REDISCLI_AUTH="old").strip() == "OK"
    assert ssl.get_server_certificate((pod.host, PORT)) != before


@pytest.mark.long(seconds=10)
def test_sidecar_replaces_the_bare_pod_name_in_redirects(pods):
    """The published entrypoint of the image sets both directives as this test does."""
    first, _, last = leaders = pods[:3]
    for pod in leaders:
        pod.start_server("old")
        by_name = ("cluster-preferred-endpoint-type", "hostname", "cluster-announce-hostname", pod.name)
        assert pod.cli("config", "set", *by_name) == "OK"
    create_cluster(leaders)

    def redirect():
        # This key is in slot 15495, which belongs to the last master.
        return first.cli("get", "a").removeprefix("MOVED 15495 ").removesuffix(f":{PORT}")

    eventually(lambda: redirect() == last.name)
    headless = f"{names.REDIS}-leader-headless.{names.NAMESPACE}.svc"
    last.start_sidecar("old")
    eventually(lambda: redirect() == f"{last.name}.{headless}")
    assert f"*.{headless}" in certificates.workload_certificate(REGION, names.REDIS).dns_names


@pytest.mark.long(seconds=20)
def test_sidecar_confines_each_user_to_its_prefix_and_deletes_removed_users(pod):
    pod.cli("acl", "setuser", "manual", "on", "nopass")

    list_users, as_user = pod.list_users, pod.as_user

    list_users("shop_app", "shop-eu_app")
    eventually(lambda: as_user("shop-eu_app", "set", "shop-eu_app:cart", "1") == "OK")
    assert as_user("shop_app", "set", "shop_app:cart", "2") == "OK"
    assert "16383" in as_user("shop_app", "cluster", "slots")
    for command in ("get shop-eu_app:cart", "flushall", "config get *", "acl list", "script flush"):
        assert as_user("shop_app", *command.split()).startswith("NOPERM"), command
    list_users("shop-eu_app")
    eventually(lambda: pod.cli("acl", "users").split() == ["default", "manual", "shop-eu_app"])
    list_users()
    eventually(lambda: pod.cli("acl", "users").split() == ["default", "manual"])


@pytest.fixture
def shared_pod(pod):
    """A server with the user `shop_app`, and another team's key."""
    pod.list_users("shop_app")
    eventually(lambda: pod.as_user("shop_app", "set", "shop_app:cart", "1") == "OK")
    assert pod.cli("set", "bank_app:secret", "1") == "OK"
    return pod


@pytest.mark.long(seconds=8)
def test_user_cannot_list_the_keys_or_channels_of_another_team(shared_pod):
    slot = shared_pod.cli("cluster", "keyslot", "bank_app:secret")
    for command in (
        *(
            "scan 0",
            "randomkey",
            "keys *",
            f"cluster getkeysinslot {slot} 9",
            f"cluster countkeysinslot {slot}",
        ),
        *(
            "pubsub channels",
            "pubsub shardchannels",
            "pubsub numsub bank_app:news",
            "client tracking on bcast",
        ),
        *("psubscribe *", "psubscribe __keyspace@0__:*", "subscribe __redis__:invalidate"),
        *("sort shop_app:list get bank_app:*", "sort_ro shop_app:list get bank_app:*"),
        *("memory usage bank_app:secret", "object encoding bank_app:secret", "exists bank_app:secret"),
        *("slowlog get", "client list", "acl log", "function list", "script debug sync", "script kill"),
    ):
        assert "NOPERM" in shared_pod.as_user("shop_app", *command.split()), command

    for call in ("'scan', 0", "'randomkey'", "'pubsub', 'channels'", "'get', 'bank_app:secret'"):
        reply = shared_pod.as_user("shop_app", "eval", f"return redis.call({call})", "0")
        assert re.match("ERR (ACL failure|The user executing the script can't)", reply), call
    assert "bank_app" not in shared_pod.as_user("shop_app", "info", "everything")


@pytest.mark.long(seconds=10)
def test_user_has_the_data_commands_and_no_unreviewed_command_without_a_key(shared_pod):
    """A command without a key escapes the user's prefix, so check a new one before you list it here."""
    reviewed = {
        *("auth", "hello", "ping", "echo", "quit", "reset", "select", "time", "info", "dbsize", "acl"),
        *("asking", "readonly", "readwrite", "wait", "waitaof", "command", "client", "cluster", "object"),
        *("multi", "exec", "discard", "unwatch", "script", "xgroup", "xinfo"),
        *("publish", "subscribe", "unsubscribe", "psubscribe", "punsubscribe"),
    }
    allowed, without_key = set(), set()
    for command in json.loads(shared_pod.cli("--json", "command")):
        for name, arity, *_, key_specs, _ in command[9] or [command]:
            words = name.split("|")
            # A key in the user's prefix, or a count of keys.
            filler = ["1" if "eval" in name or "fcall" in name else "shop_app:1"] * (abs(arity) - len(words))
            reply = shared_pod.cli("acl", "dryrun", "shop_app", *words, *filler)
            if "no permissions to run" not in reply:
                allowed.add(name)
                if not key_specs:
                    without_key.add(words[0])

    assert without_key <= reviewed
    assert {name.removeprefix("client|") for name in allowed if name.startswith("client|")} <= {
        *("id", "info", "help", "reply", "getname", "setname", "setinfo", "no-touch"),
        *("caching", "getredir", "trackinginfo"),
    }
    assert allowed >= {
        "get",
        "hscan",
        "xreadgroup",
        "expire",
        "evalsha",
        "multi",
        "publish",
        "cluster|shards",
    }
