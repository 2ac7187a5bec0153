# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: novacron.io/v1
kind: NovaCronRegion
metadata:
  name: us-east-1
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
  kubernetes: "1.36"
  provider: aws
  api:
    minReplicas: 3
    maxReplicas: 10
    cpuUtilization: 70
    resources:
      requests:
        cpu: "1"
        memory: 2Gi
      limits: {}
    recommender: true
    spot: false
    host: api.staging.novacron.example
    strategy: blueGreen
  consensus:
    resources:
      requests:
        cpu: 500m
        memory: 1Gi
      limits: {}
    volume:
      size: 20Gi
    storeLimit: 2Gi
    plainKeys: false
  agent:
    resources:
      requests:
        cpu: 250m
        memory: 512Mi
      limits:
        memory: 2Gi
    volume:
      nodeDisk: 5Gi
    maxNodes: 100
  store:
    resources:
      requests:
        cpu: 250m
        memory: 512Mi
      limits:
        memory: 2304Mi
    volume:
      size: 20Gi
    fileSystem: ext4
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
      nodes: 3
      consensusEngine: raft
    networking:
      mtu: 1500
      tcp_nodelay: true
      hostNetwork: false
  security:
    certificates: cert-manager
    issuer:
      name: novacron-ca
      kind: ClusterIssuer
  serviceMesh:
    enabled: true
    gateway: ingressgateway
    gatewaySecret: novacron-api-public-tls
  backup:
    enabled: true
    bucket:
      name: novacron-backups-staging
      region: us-east-1
    crossRegion:
      name: novacron-backups-staging-eu
      region: eu-west-1
  monitoring:
    prometheus: true
    namespace: monitoring
    labels:
      novacron.io/consensus-checksum: 4b114554ccf6c92e48ffeb438ef04db5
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
  region: us-east-1
  cluster: staging
  version: 4.0.0
  management: GitOps
