"""Disk images and their replication to other regions: `/v1/images`, `/v1/replications` and `/v1/schedules`.

Start with `replication_routes.py`, which saves jobs and schedules in the consensus cluster through
`job_store.py`. `replication_worker.py` runs the jobs on one elected API server. The pure functions in
`job_state.py` and `schedules.py` decide each step. `image_routes.py` lists, uploads and downloads disk
images.
"""
