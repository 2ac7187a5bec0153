# yaml-language-server: $$schema=../$editor_schema
# A minimal environment with one region.
environment: $environment
version: $version

# The registry of your NovaCron images. Without it, nodes run only the images that you load into them.
$images

# The Git repository that Argo CD syncs. Without it, you deploy with `kubectl apply`.
# A changed region must stay healthy for the duration of `soak` before the next region starts.
$argocd

# Each of your charts and manifest directories gets its own Argo CD Application, AppProject and rollout.
applications: separate

# Defaults for all regions. Settings under a region override them.
defaults:
  # The provider determines the StorageClasses, which you cannot change later.
  provider: $provider
  kubernetes: "$kubernetes"
  api:
    minReplicas: 1
    maxReplicas: 3
    resources:
      requests: {cpu: 50m, memory: 128Mi}
  consensus:
    resources:
      requests: {cpu: 50m, memory: 256Mi}
      limits: {memory: 512Mi}
    volume:
      size: 5Gi
  agent:
    resources:
      requests: {cpu: 50m, memory: 128Mi}
      limits: {memory: 2Gi}
    volume: {nodeDisk: 5Gi}
  store:
    resources:
      requests: {cpu: 50m, memory: 512Mi}
      limits: {memory: 2304Mi}
    # With a cloud provider, the volume gets XFS, on which recovery points share unchanged blocks.
    # You cannot change this after the volume is created.
    fileSystem: xfs
    # Keeps every recovery point for 24 hours. Without XFS or Btrfs, each one is a full copy.
    $history
  dwcp:
    # The number of etcd members per region. Use 3 to survive the loss of one member.
    acp: {nodes: 1}
  # On AWS, a load balancer that you add later needs its class.
  serviceMesh: {loadBalancerClass: auto}
  network: {dwcpBalancerClass: auto}
  security:
    certificates: self-signed

regions:
  - name: $region$region_settings
