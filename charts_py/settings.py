"""The settings classes of a `Region`. Each one corresponds to a mapping in a fleet file.

Field names are the snake_case form of the fleet keys: `api.minReplicas` is `settings.Api(min_replicas=...)`.
The classes are frozen, so use `dataclasses.replace` to derive one region from another.
"""

from __future__ import annotations

from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.settings.add_ons import AddOns, AddOnSettings, ChartAddOn
from charts_py.contract.settings.additions import PodAdditions, Pods
from charts_py.contract.settings.backup_schedules import (
    BackupSchedules,
    CrossRegionBackup,
    DailyBackup,
    HourlyBackup,
)
from charts_py.contract.settings.checks import ChartChecks, Checks
from charts_py.contract.settings.cluster_region import ClusterRegion
from charts_py.contract.settings.compute import Compute, Limits, Resources
from charts_py.contract.settings.databases import Archive, DatabaseVolume, Postgresql, Redis
from charts_py.contract.settings.dwcp import (
    Acp,
    Amst,
    Dwcp,
    GroupQuota,
    Hde,
    History,
    Host,
    Networking,
    Peer,
    Recovery,
    RecoveryGroup,
    Scrub,
)
from charts_py.contract.settings.images import ImagePin, Images
from charts_py.contract.settings.nodes import NodeGroup, Nodes
from charts_py.contract.settings.platform import (
    Access,
    AwsSecretsManager,
    Backup,
    BackupIdentity,
    Bucket,
    Copies,
    Dashboards,
    Disks,
    Dns,
    FederatedRegion,
    Federation,
    GoogleSecretManager,
    ImagePolicy,
    Issuer,
    Monitoring,
    Network,
    Prices,
    Secrets,
    Security,
    ServiceMesh,
    SharedName,
    Traces,
    Vault,
)
from charts_py.contract.settings.vms import ProtectedVms, VmSelector
from charts_py.contract.settings.workloads import (
    Agent,
    AgentVolume,
    Api,
    Consensus,
    KeyRight,
    SignOn,
    Store,
    Volume,
)

__all__ = [
    "Access",
    "Acp",
    "AddOnSettings",
    "AddOns",
    "Agent",
    "AgentVolume",
    "Amst",
    "Api",
    "Archive",
    "AwsSecretsManager",
    "Backup",
    "BackupDrill",
    "BackupIdentity",
    "BackupSchedules",
    "Bucket",
    "ChartAddOn",
    "ChartChecks",
    "Checks",
    "ClusterRegion",
    "Compute",
    "Consensus",
    "Copies",
    "CrossRegionBackup",
    "DailyBackup",
    "Dashboards",
    "DatabaseVolume",
    "Disks",
    "Dns",
    "Dwcp",
    "FederatedRegion",
    "Federation",
    "GoogleSecretManager",
    "GroupQuota",
    "Hde",
    "History",
    "Host",
    "HourlyBackup",
    "ImagePin",
    "ImagePolicy",
    "Images",
    "Issuer",
    "KeyRight",
    "Limits",
    "Monitoring",
    "Network",
    "Networking",
    "NodeGroup",
    "Nodes",
    "Peer",
    "PodAdditions",
    "Pods",
    "Postgresql",
    "Prices",
    "ProtectedVms",
    "Recovery",
    "RecoveryGroup",
    "Redis",
    "Resources",
    "Scrub",
    "Secrets",
    "Security",
    "ServiceMesh",
    "SharedName",
    "SignOn",
    "Store",
    "Traces",
    "Vault",
    "VmSelector",
    "Volume",
]
