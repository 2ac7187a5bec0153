"""The regional API: its Deployment and autoscalers (`api.py`), and its Argo Rollouts strategies
(`rollout.py`).
"""
