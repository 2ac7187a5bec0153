# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: novacron-quota
  namespace: novacron
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: namespace
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
    novacron.io/explanation: Sized for 200 novacron-api + 11 novacron-consensus + 100 novacron-dwcp-network + 1 novacron-dwcp-store + 1 novacron-consensus-backup + 6 postgresql + 6 archivers + 3 poolers + 6 redis + 12 redis sidecars + 244 sidecars (each at its maximum), plus 10% headroom
spec:
  hard:
    pods: "361"
    requests.cpu: "3743"
    requests.memory: 7699226Mi
    limits.memory: 7942669Mi
