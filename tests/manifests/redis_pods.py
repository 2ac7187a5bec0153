"""Run the containers of a generated Redis pod as processes, with directories for its volumes."""

import hashlib
import re
import shutil
import time
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.access import certificates, ports
from charts_py.contract.settings.databases import Redis
from charts_py.resources import redis
from dwcp_runtime.operator import certificate_issuer
from tests.harness.processes import Process, Supervisor
from tests.harness.wait import wait_until
from tests.lab import lab
from tests.repository import run_program

REGION = lab(redis=Redis(users=True))
PORT = ports.REDIS.number
(SPEC,) = (each["spec"] for each in redis.manifests(REGION) if each["kind"] == "RedisCluster")
(SIDECAR,) = SPEC["sidecars"]

IMAGE_CONFIG = """\
bind {host}
bind-source-addr {host}
protected-mode yes
requirepass {password}
masterauth {password}
cluster-enabled yes
cluster-node-timeout 5000
cluster-require-full-coverage no
cluster-migration-barrier 1
cluster-config-file ./nodes.conf
cluster-announce-ip {host}
tls-cert-file tls/tls.crt
tls-key-file tls/tls.key
tls-ca-cert-file tls/ca.crt
tls-auth-clients optional
tls-replication yes
tls-cluster yes
port 0
tls-port {port}
dir .
include tls/redis-additional.conf
"""
"""The configuration that the Redis operator's image writes, with this test's addresses and directories."""


class Pod:
    """A server and its sidecar. Each reads the password from its environment only when it starts."""

    server: Process
    sidecar: Process

    def __init__(self, supervisor: Supervisor, name: str, host: str, ca: certificate_issuer.KeyPair) -> None:
        self.supervisor, self.name, self.host, self.ca = supervisor, name, host, ca
        self.directory: Path = supervisor.directory / name
        self.startup_password = ""
        for mount in SIDECAR["mountPath"]:
            (self.directory / mount["mountPath"].lstrip("/")).mkdir(parents=True)
        (self.directory / "tls/ca.crt").write_bytes(ca.certificate)
        (self.directory / "tls" / redis.CONFIGURATION_FILE).write_text(redis.configuration(Redis()))
        self.renew_certificate()

    def renew_certificate(self) -> None:
        dns_names = certificates.workload_certificate(REGION, names.REDIS).dns_names
        leaf = certificate_issuer.issue_certificate(self.ca, dns_names, time.time())
        (self.directory / "tls/tls.crt").write_bytes(leaf.certificate)
        (self.directory / "tls/tls.key").write_bytes(leaf.key)

    def localize(self, script: str) -> str:
        """Replace a container's mount points and address with those of this pod."""
        return re.sub("/((tls|users|password|password-history)/)", r"\1", script).replace(
            "localhost", self.host
        )

    def start(self, password: str) -> None:
        self.mount_password(password)
        self.start_server(password)
        self.start_sidecar(password)

    def replace(self, password: str) -> None:
        self.server.kill()
        self.sidecar.kill()
        shutil.rmtree(self.directory / "password-history")
        (self.directory / "password-history").mkdir()
        self.start(password)

    def mount_password(self, password: str) -> None:
        (self.directory / "password/password").write_text(password)

    def start_server(self, password: str) -> None:
        self.startup_password = password
        config = IMAGE_CONFIG.format(host=self.host, port=PORT, password=password)
        (self.directory / "redis.conf").write_text(config)
        # The toolchain has a stand-in for Argo CD's cache with the same name, which may come first on PATH.
        program = Path(shutil.which("redis-cli") or "redis-cli").with_name("redis-server")
        self.server = self.supervisor.start(self.name, [program, "redis.conf"], cwd=self.directory)
        wait_until(f"{self.name} starts", self.is_live, seconds=60, details=self.server.log_tail)

    def start_sidecar(self, password: str) -> None:
        command = [self.localize(word) for word in SIDECAR["command"]]
        environment = ["env", f"REDISCLI_AUTH={password}", f"HOSTNAME={self.name}"]
        (self.directory / "sidecar-password").write_text(password)
        self.sidecar = self.supervisor.start(
            f"{self.name}-sidecar", [*environment, *command], cwd=self.directory
        )

    def cli(self, *command: str) -> str:
        """Run `redis-cli` with the password of the server's container, and return its output."""
        argv = ["redis-cli", "-h", self.host, "--tls", "--cacert", "tls/ca.crt", *command]
        return run_program(*argv, cwd=self.directory, REDISCLI_AUTH=self.startup_password).stdout.strip()

    def list_users(self, *users: str) -> None:
        """Write the list of the teams' users, as the External Secrets Operator does."""
        lines = [f"{user} {hashlib.sha256(f'of-{user}'.encode()).hexdigest()}\n" for user in users]
        (self.directory / "users/list").write_text("".join(lines))

    def as_user(self, user: str, *command: str) -> str:
        return self.cli("--user", user, "--pass", f"of-{user}", *command)

    def accepts(self, password: str) -> bool:
        return self.cli("auth", password) == "OK"

    def is_live(self) -> bool:
        role = "redisLeader" if "leader" in self.name else "redisFollower"
        command = [self.localize(word) for word in SPEC[role]["livenessProbe"]["exec"]["command"]]
        return run_program(*command, cwd=self.directory, REDIS_PASSWORD=self.startup_password).returncode == 0

    def is_ready(self) -> bool:
        """Make the check of the operator's default probe."""
        return self.cli("ping") == "PONG"

    def is_replicating(self) -> bool:
        return "master_link_status:up" in self.cli("info", "replication")
