"""Validate the parameter names in `postgresql.configuration` and `redis.configuration`."""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.wildcards import matches_wildcards

_POSTGRESQL_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_$]*(\.[A-Za-z_][A-Za-z0-9_$]*)?")
_POSTGRESQL_FIXED: Final = """
    allow_system_table_mods archive_cleanup_command archive_command archive_mode bonjour bonjour_name
    cluster_name config_file data_directory data_sync_retry event_source external_pid_file hba_file
    hot_standby ident_file jit_provider listen_addresses log_destination log_directory log_file_mode
    log_filename log_rotation_* log_truncate_on_rotation logging_collector pg_failover_slots.primary_dsn
    pg_failover_slots.standby_slot_names port primary_conninfo primary_slot_name promote_trigger_file
    recovery_end_command recovery_min_apply_delay recovery_target* restart_after_crash restore_command
    shared_preload_libraries ssl ssl_ca_file ssl_cert_file ssl_crl_file ssl_dh_params_file ssl_ecdh_curve
    ssl_key_file ssl_passphrase_command* ssl_prefer_server_ciphers stats_temp_directory
    synchronized_standby_slots synchronous_standby_names syslog_* temp_tablespaces unix_socket_*
"""
"""Shell patterns for the parameters that the admission webhook of CloudNativePG 1.30 rejects."""

_REDIS_NAME: Final = re.compile(r"[a-z][a-z0-9_-]*")
_REDIS_FIXED: Final = """
    aclfile bind cluster-announce-* cluster-config-file cluster-enabled cluster-port
    cluster-preferred-endpoint-type daemonize include masterauth masteruser port replicaof requirepass slaveof
    tls-ca-cert-* tls-cert-file tls-cluster tls-key-file tls-port tls-replication user
"""
"""Shell patterns for the directives that set passwords, or that the operator, its probes and clients need."""


def postgresql_problem(name: str) -> str | None:
    """Return the reason why the PostgreSQL parameter cannot be set, or None if it can."""
    if not _POSTGRESQL_NAME.fullmatch(name):
        return "is not a valid PostgreSQL parameter name; write each parameter as in `work_mem: 16MB`"
    if _is_listed(name.lower(), _POSTGRESQL_FIXED):
        return "is managed by CloudNativePG, which rejects a Cluster that sets it; remove it"
    return None


def redis_problem(name: str) -> str | None:
    """Return the reason why the Redis directive cannot be set, or None if it can."""
    if not _REDIS_NAME.fullmatch(name):
        return "is not a valid Redis directive; write each one in lowercase, as in `maxmemory: 8gb`"
    if _is_listed(name, _REDIS_FIXED):
        return "is reserved, because NovaCron manages addresses, TLS files and passwords; remove it"
    return None


def _is_listed(name: str, patterns: str) -> bool:
    return any(matches_wildcards(name, pattern) for pattern in patterns.split())
