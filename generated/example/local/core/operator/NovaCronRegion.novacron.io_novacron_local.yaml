# Made by novacron from fleet/example.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: novacron.io/v1
kind: NovaCronRegion
metadata:
  name: local
  namespace: novacron
  labels:
    app: novacron-operator
    app.kubernetes.io/name: novacron-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    app.kubernetes.io/version: 4.0.0
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  kubernetes: "1.37"
  provider: none
  api:
    minReplicas: 1
    maxReplicas: 3
    cpuUtilization: 70
    resources:
      requests:
        cpu: 50m
        memory: 128Mi
      limits: {}
    recommender: false
    spot: false
  consensus:
    resources:
      requests:
        cpu: 50m
        memory: 256Mi
      limits:
        memory: 512Mi
    volume:
      size: 5Gi
    storeLimit: 2Gi
    plainKeys: false
  agent:
    resources:
      requests:
        cpu: 50m
        memory: 128Mi
      limits:
        memory: 2Gi
    volume:
      nodeDisk: 20Gi
    maxNodes: 100
  store:
    resources:
      requests:
        cpu: 50m
        memory: 128Mi
      limits:
        memory: 2Gi
    volume:
      size: 1Gi
    fileSystem: xfs
    hosts: []
    history:
      keepHourly: 0
      keepWeekly: 0
    recovery:
      order: []
  dwcp:
    enabled: true
    amst:
      minStreams: 32
      maxStreams: 512
    hde:
      compressionLevel: 9
      algorithm: zstd
    acp:
      nodes: 1
      consensusEngine: raft
    networking:
      mtu: 1500
      tcp_nodelay: true
      hostNetwork: false
  security:
    certificates: self-signed
  serviceMesh:
    enabled: false
    gateway: ingressgateway
    gatewaySecret: novacron-api-public-tls
  backup:
    enabled: false
  monitoring:
    prometheus: false
    namespace: monitoring
    labels:
      novacron.io/consensus-checksum: 8c80df0a9477e83ddfca3021e2d5cf35
  network:
    kubeApiCIDRs:
    - 0.0.0.0/0
    dnsCIDRs:
    - 10.0.0.0/8
    - 172.16.0.0/12
    - 192.168.0.0/16
    - 169.254.0.0/16
    - 34.118.224.0/20
    - fc00::/7
    apiCIDRs: []
    dwcpCIDRs: []
    dwcpBalancer: public
  region: local
  cluster: example
  version: 4.0.0
  management: GitOps
