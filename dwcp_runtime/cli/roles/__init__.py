"""The roles of `dwcp-runtime` (API server, consensus member, node agent, operator) and their commands.

Start with `role_process.py`, which has what all roles share. Then read `api.py`, `consensus.py`,
`node_agent.py` or `operator.py`.
"""
