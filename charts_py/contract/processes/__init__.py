"""How NovaCron's workloads are started, sized, stopped and monitored.

Start with `commands.py` (container arguments, mounts and environment variables) and `metrics.py` (every
exported metric; `exporters.py` has those of third parties). `agent_memory.py` and `consensus_memory.py` size
the pods, and `shutdown_timing.py` sets their grace periods. `backup_drill.py`, `snapshot_restore.py` and
`host_enrollment.py` define data that one program writes and another reads.
"""
