# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: novacron.io/v1
kind: NovaCronCluster
metadata:
  name: production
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
  version: 4.0.0
  management: GitOps
  regions:
  - name: us-east-1
    minReplicas: 20
    maxReplicas: 100
    resources:
      requests:
        cpu: "16"
        memory: 32Gi
      limits: {}
    acp:
      nodes: 7
      consensusEngine: raft
  - name: eu-west-1
    minReplicas: 15
    maxReplicas: 100
    resources:
      requests:
        cpu: "12"
        memory: 24Gi
      limits: {}
    acp:
      nodes: 5
      consensusEngine: raft
  - name: ap-southeast-1
    minReplicas: 10
    maxReplicas: 100
    resources:
      requests:
        cpu: "8"
        memory: 16Gi
      limits: {}
    acp:
      nodes: 5
      consensusEngine: raft
  dwcp:
    enabled: true
    amst:
      minStreams: 32
      maxStreams: 512
    hde:
      compressionLevel: 9
      algorithm: zstd
    acp:
      nodes: 7
      consensusEngine: raft
    networking:
      mtu: 9000
      tcp_nodelay: true
      hostNetwork: false
  monitoring:
    prometheus: true
    grafana: true
    jaeger: true
  serviceMesh:
    enabled: true
