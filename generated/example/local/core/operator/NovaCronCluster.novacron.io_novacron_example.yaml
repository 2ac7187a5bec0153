# Made by novacron from fleet/example.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: novacron.io/v1
kind: NovaCronCluster
metadata:
  name: example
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
  - name: local
    minReplicas: 1
    maxReplicas: 3
    resources:
      requests:
        cpu: 50m
        memory: 128Mi
      limits: {}
    acp:
      nodes: 1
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
      nodes: 1
      consensusEngine: raft
    networking:
      mtu: 1500
      tcp_nodelay: true
      hostNetwork: false
  monitoring:
    prometheus: false
    grafana: false
    jaeger: false
  serviceMesh:
    enabled: false
