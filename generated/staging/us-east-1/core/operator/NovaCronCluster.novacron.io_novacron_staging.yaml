# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: novacron.io/v1
kind: NovaCronCluster
metadata:
  name: staging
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
    minReplicas: 3
    maxReplicas: 10
    resources:
      requests:
        cpu: "1"
        memory: 2Gi
      limits: {}
    acp:
      nodes: 3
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
      nodes: 3
      consensusEngine: raft
    networking:
      mtu: 1500
      tcp_nodelay: true
      hostNetwork: false
  monitoring:
    prometheus: true
    grafana: false
    jaeger: false
  serviceMesh:
    enabled: true
