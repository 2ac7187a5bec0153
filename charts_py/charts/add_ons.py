"""The constructs that configure other projects: databases, the mesh, backups and monitoring."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

import cdk8s
import constructs

from charts_py.charts.component import BuiltIn
from charts_py.charts.connectable import Connectable
from charts_py.charts.credentials import Credentials, add_account
from charts_py.charts.exposures import Route, expose
from charts_py.charts.manifests import MissingObjectError
from charts_py.charts.user_workloads import kind_of, omit, workload_of
from charts_py.contract import names
from charts_py.contract.access import flows, ports
from charts_py.resources.credentials import postgresql as postgresql_accounts
from charts_py.resources.credentials import redis as redis_accounts
from charts_py.resources.credentials import store_entries
from charts_py.resources.network.clients import Server, jaeger, server_of


class Postgresql(Connectable):
    """A CloudNativePG cluster with a connection pooler. Enabled by `postgresql`."""

    LAYER, NAME = "core", "postgresql"
    PRIMARY_KIND = "Cluster"

    @property
    def cluster(self) -> cdk8s.ApiObject:
        """The CloudNativePG Cluster."""
        return self.object("Cluster")

    @property
    def pooler(self) -> cdk8s.ApiObject:
        """The PgBouncer Pooler."""
        return self.object("Pooler")

    @property
    def scheduled_backup(self) -> cdk8s.ApiObject:
        """The ScheduledBackup, if `backup` is enabled."""
        return self.object("ScheduledBackup")

    @property
    def address(self) -> str:
        """The `host:port` of the connection pooler, which pools by transaction."""
        return f"{names.POSTGRESQL_POOLER}.{names.NAMESPACE}.svc:{ports.POSTGRESQL.number}"

    @property
    def primary_address(self) -> str:
        """The `host:port` of the primary, for clients that need a session."""
        return f"{names.POSTGRESQL}-rw.{names.NAMESPACE}.svc:{ports.POSTGRESQL.number}"

    @property
    def replica_address(self) -> str:
        """The `host:port` of the read-only replicas."""
        return f"{names.POSTGRESQL}-ro.{names.NAMESPACE}.svc:{ports.POSTGRESQL.number}"

    def add_database(
        self,
        workload: constructs.IConstruct,
        name: str = "app",
        *,
        env: Mapping[str, str] | None = None,
        mount: str | None = None,
        containers: Sequence[str] | None = None,
        migrations: Sequence[str] = (),
    ) -> Credentials:
        """Give a workload its own database and role, a Secret with the credentials, and network access.

        A standby region omits the workload if it is a Job, and each init container that gets the database
        and has no other effect, because a migration would fail there. It suspends a CronJob.

        Args:
            workload: A workload, as for `allow_from`.
            name: Distinguishes the databases of one namespace. Workloads of one chart that pass the same
                name share a database.
            env: The Secret's key for each variable, as in `{"DATABASE_URL": "uri"}`. It replaces a variable
                of the same name.
            mount: A directory for the Secret's keys as files. Unless a container sets them, it also gets
                `PGSSLMODE` and `PGSSLROOTCERT`, with which libpq verifies the server.
            containers: The containers that get `env` and `mount`. By default, all do, including init
                containers.
            migrations: Further init containers that a standby region omits, such as a migration that writes
                to a shared volume.

        Raises:
            MissingObjectError: The region lacks `postgresql` or `secrets`.
            ValueError: An argument is not valid, or the workload has no namespace.
        """
        target, is_standby = workload_of(workload), postgresql_accounts.is_standby(self.region)
        database = add_account(
            self,
            target,
            name,
            partial(postgresql_accounts.manifests, self.region),
            env=env,
            mount=mount,
            containers=containers,
            defaults=postgresql_accounts.tls_variables(mount) if mount else None,
            is_read_only=is_standby,
            migrations=migrations,
        )
        if is_standby and kind_of(target) == "Job.batch":
            omit(target)
        return database

    def _server(self) -> Server:
        return server_of(self.region, flows.POSTGRESQL_WORKLOADS, ports.POSTGRESQL)


class Redis(Connectable):
    """A Redis cluster that the Opstree redis-operator runs. Enabled by `redis`."""

    LAYER, NAME = "core", "redis"
    PRIMARY_KIND = "RedisCluster"

    @property
    def cluster(self) -> cdk8s.ApiObject:
        """The RedisCluster."""
        return self.object("RedisCluster")

    @property
    def config_map(self) -> cdk8s.ApiObject:
        """The ConfigMap with the Redis configuration."""
        return self.object("ConfigMap")

    @property
    def address(self) -> str:
        """The `host:port` where cluster clients discover the shards."""
        return f"{names.REDIS}-leader.{names.NAMESPACE}.svc:{ports.REDIS.number}"

    def add_user(
        self,
        workload: constructs.IConstruct,
        name: str = "app",
        *,
        env: Mapping[str, str] | None = None,
        mount: str | None = None,
        containers: Sequence[str] | None = None,
    ) -> Credentials:
        """Give a workload its own user and key prefix, a Secret with the credentials, and network access.

        Args:
            workload: A workload, as for `allow_from`.
            name: Distinguishes the users of one namespace. Workloads of one chart that pass the same name
                share a user.
            env: As for `add_database`.
            mount: A directory for the Secret's keys as files.
            containers: As for `add_database`.

        Raises:
            MissingObjectError: The region lacks `redis.users`.
            ValueError: An argument is not valid, or the workload has no namespace.
        """
        if self.region.redis is None or not self.region.redis.users:
            raise MissingObjectError(
                f"cannot add a Redis user: set redis.users to true for {self.region.path} in the fleet file"
            )
        target, resources = workload_of(workload), redis_accounts.manifests
        return add_account(self, target, name, resources, env=env, mount=mount, containers=containers)

    def _server(self) -> Server:
        return server_of(self.region, [flows.REDIS], ports.REDIS)


class Mesh(BuiltIn):
    """Istio mutual TLS, authorization and routing. Enabled by `serviceMesh.enabled`."""

    LAYER, NAME = "core", "mesh"
    PRIMARY_KIND = "VirtualService"

    def object(self, kind: str, name: str | None = None, namespace: str | None = None) -> cdk8s.ApiObject:
        """Return one object. Without a name, the VirtualService is the gateway's, and not an internal one."""
        if kind == self.PRIMARY_KIND and name is None:
            name = names.API
        return super().object(kind, name, namespace)

    @property
    def virtual_service(self) -> cdk8s.ApiObject:
        """The VirtualService that routes the gateway's requests to the API."""
        return self.object("VirtualService", names.API)

    @property
    def gateways(self) -> list[cdk8s.ApiObject]:
        """The Gateways of the public host names."""
        return self.objects("Gateway")

    @property
    def destination_rules(self) -> list[cdk8s.ApiObject]:
        """The DestinationRules."""
        return self.objects("DestinationRule")

    @property
    def authorization_policies(self) -> list[cdk8s.ApiObject]:
        """The AuthorizationPolicies."""
        return self.objects("AuthorizationPolicy")

    def expose(
        self,
        service: constructs.IConstruct,
        *,
        host: str,
        path: str = "/",
        port: int | str | None = None,
        publish: bool = True,
        ingress: bool | None = None,
    ) -> Route:
        """Serve a Service to the internet over HTTPS, with a certificate, a DNS record and network access.

        Args:
            service: A cdk8s-plus Service, the `ApiObject` of a Service, or a construct with exactly one
                Service, such as a `cdk8s.Helm` or a `cdk8s.Include`.
            host: The public host name. It cannot be a wildcard.
            path: The prefix that the Service gets, such as `/api`. It is not removed from the requests.
                Other Services can have other paths of the same host.
            port: The number or name of the Service's port, if it has several.
            publish: Whether the DNS record points to this region. Only one region may publish a host.
            ingress: Whether to add a NetworkPolicy that admits the gateway. By default, it is added only if
                a NetworkPolicy in the app isolates the pods. Pass True if such a policy is managed elsewhere.

        Raises:
            MissingObjectError: The region lacks `serviceMesh.enabled` or `dns.issuer`.
            ValueError: The host, path or port is not valid, or `service` is not one Service with a namespace.
        """
        return expose(self.region, service, host=host, path=path, port=port, publish=publish, ingress=ingress)


class Dns(BuiltIn):
    """Public DNS records and their certificates. Enabled by `dns`."""

    LAYER, NAME = "core", "dns"
    PRIMARY_KIND = "DNSEndpoint"

    @property
    def endpoints(self) -> list[cdk8s.ApiObject]:
        """The DNSEndpoints that external-dns reads."""
        return self.objects("DNSEndpoint")

    @property
    def certificates(self) -> list[cdk8s.ApiObject]:
        """The cert-manager Certificates of the public host names."""
        return self.objects("Certificate")


class Secrets(BuiltIn):
    """Secrets from the External Secrets Operator. Enabled by `secrets`."""

    LAYER, NAME = "core", "secrets"
    PRIMARY_KIND = "ClusterSecretStore"

    @property
    def store(self) -> cdk8s.ApiObject:
        """The ClusterSecretStore, unless `secrets.store` names an existing one."""
        return self.object("ClusterSecretStore")

    @property
    def external_secrets(self) -> list[cdk8s.ApiObject]:
        """The ExternalSecrets."""
        return self.objects("ExternalSecret")

    def add_secret(
        self,
        workload: constructs.IConstruct,
        name: str,
        *,
        env: Mapping[str, str] | None = None,
        mount: str | None = None,
        containers: Sequence[str] | None = None,
    ) -> Credentials:
        """Give a workload one of its namespace's entries of the secret store. `novacron secrets` lists them.

        Without `env` and `mount`, each key of the entry becomes a variable of the same name.

        Args:
            workload: A workload, as for `allow_from`.
            name: Distinguishes the entries of one namespace.
            env: As for `add_database`.
            mount: A directory for the entry's keys as files.
            containers: As for `add_database`.

        Raises:
            MissingObjectError: The region lacks `secrets`.
            ValueError: An argument is not valid, or the workload has no namespace.
        """
        target, resources = workload_of(workload), partial(store_entries.manifests, self.region)
        return add_account(self, target, name, resources, env=env, mount=mount, containers=containers)


class Backup(BuiltIn):
    """Velero schedules and storage locations. Enabled by `backup.enabled`."""

    LAYER, NAME = "core", "backup"
    PRIMARY_KIND = "Schedule"

    @property
    def schedules(self) -> list[cdk8s.ApiObject]:
        """The Velero Schedules."""
        return self.objects("Schedule")

    @property
    def storage_locations(self) -> list[cdk8s.ApiObject]:
        """The BackupStorageLocations."""
        return self.objects("BackupStorageLocation")


class Monitoring(BuiltIn):
    """Prometheus monitors and alerts. Enabled by `monitoring.prometheus`."""

    LAYER, NAME = "monitoring", "monitoring"
    PRIMARY_KIND = "PrometheusRule"

    @property
    def rules(self) -> cdk8s.ApiObject:
        """The PrometheusRule with the alerts."""
        return self.object("PrometheusRule", names.PRODUCT)

    @property
    def pod_monitors(self) -> list[cdk8s.ApiObject]:
        """The PodMonitors."""
        return self.objects("PodMonitor")


class Dashboards(BuiltIn):
    """Grafana dashboards. Enabled by `dashboards`."""

    LAYER, NAME = "monitoring", "dashboards"

    @property
    def config_maps(self) -> list[cdk8s.ApiObject]:
        """One ConfigMap for each dashboard."""
        return self.objects("ConfigMap")


class Traces(Connectable):
    """Jaeger, run by the OpenTelemetry operator. Enabled by `traces`."""

    LAYER, NAME = "monitoring", "traces"
    PRIMARY_KIND = "OpenTelemetryCollector"

    @property
    def collector(self) -> cdk8s.ApiObject:
        """The OpenTelemetryCollector that runs Jaeger."""
        return self.object("OpenTelemetryCollector")

    @property
    def url(self) -> str:
        """The OTLP/HTTP URL of the collector inside the cluster."""
        return (
            f"http://{names.TRACES_SERVICE}.{self.region.monitoring.namespace}.svc:{ports.OTLP_HTTP.number}"
        )

    def _server(self) -> Server:
        return jaeger(self.region)

    def _disabled_reason(self) -> str:
        if self.region.traces is None:
            return super()._disabled_reason()
        return f"{self.region.path} sends its traces to `traces.endpoint`. Remove that setting to run Jaeger"
