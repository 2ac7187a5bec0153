# How the region differs from that of the other scenarios. It has the keys of 3.7.0, and leaves to their defaults
# the settings whose defaults change.
postgresql:
  image: docker.io/novacron/test-postgresql:18
  resources:
    requests: {cpu: 50m, memory: 512Mi}
  volume: {size: 5Gi}
redis:
  users: true
  resources:
    requests: {cpu: 20m, memory: 256Mi}
backup:
  enabled: true
  bucket: {name: backups-us-east-1, region: us-east-1, endpoint: "http://10.77.0.1:7070"}
  # The S3 server has only one region.
  crossRegion: {name: backups-eu-west-1, region: us-east-1, endpoint: "http://10.77.0.1:7070"}
consensus:
  rights: null
  rightsInMesh: null
  resources:
    requests: {cpu: 200m}

# Left out to fit on two cores.
monitoring: null
dashboards: null
api: {strategy: null}

# Otherwise, the surge pods of the upgrade preempt the team's pod.
addOns:
  istio:
    values:
      istiod:
        global:
          proxy:
            resources:
              requests: {cpu: 20m}
