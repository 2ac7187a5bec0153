"""Re-export the fixtures that start a real etcd, for tests outside the consensus package."""

from dwcp_runtime.consensus.conftest import Etcd, etcd, start_etcd, tools

__all__ = ["Etcd", "etcd", "start_etcd", "tools"]
