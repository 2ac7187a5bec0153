"""Tests of the public client, `dwcp_runtime.consensus_client`, against a real etcd."""
