"""Reuse the consensus agent's fixtures that run a real etcd."""

from dwcp_runtime.consensus.conftest import etcd, run, start_etcd, tools

__all__ = ["etcd", "run", "start_etcd", "tools"]
