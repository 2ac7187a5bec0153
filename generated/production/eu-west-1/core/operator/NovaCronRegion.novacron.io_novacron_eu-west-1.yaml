# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: novacron.io/v1
kind: NovaCronRegion
metadata:
  name: eu-west-1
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
    minReplicas: 15
    maxReplicas: 100
    cpuUtilization: 70
    requestsPerSecond: 1000
    resources:
      requests:
        cpu: "12"
        memory: 24Gi
      limits: {}
    recommender: true
    spot: true
    host: api.eu-west-1.novacron.example
  consensus:
    resources:
      requests:
        cpu: "2"
        memory: 4Gi
      limits: {}
    volume:
      size: 100Gi
    storeLimit: 2Gi
    plainKeys: false
    rights:
    - name: web
      namespace: shop
      prefix: shop/
      may: write
  agent:
    resources:
      requests:
        cpu: "1"
        memory: 2Gi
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
      minAgeHours: 6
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
      nodes: 5
      consensusEngine: raft
    networking:
      mtu: 9000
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
      name: novacron-backups-eu-west-1
      region: eu-west-1
    crossRegion:
      name: novacron-backups-ap-southeast-1
      region: ap-southeast-1
  monitoring:
    prometheus: true
    namespace: monitoring
    labels:
      novacron.io/consensus-checksum: a130a3bc4fce94fc761dec6c13e292f4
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
    dwcpEndpoint: dwcp.eu-west-1.novacron.example:8888
    dwcpBalancer: public
  postgresql:
    image: ghcr.io/cloudnative-pg/postgresql:18.6-202608170814-minimal-trixie@sha256:eb7979e4bd7fccaec0369b550b9649eec1f014de04621fac6e653244e75cca46
    replicas: 4
    maxConnections: 1000
    resources:
      requests:
        cpu: "8"
        memory: 16Gi
      limits: {}
    volume:
      size: 100Gi
    replicaOf: us-east-1
    rebuilds: 0
  redis:
    image: quay.io/opstree/redis:v7.2.16
    masters: 3
    resources:
      requests:
        cpu: "1"
        memory: 10Gi
      limits: {}
  region: eu-west-1
  cluster: production
  version: 4.0.0
  management: GitOps
