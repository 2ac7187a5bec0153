# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  name: novacron-consensus-client-identity
  namespace: novacron
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: mesh
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true
spec:
  selector:
    matchLabels:
      app: novacron-consensus
  action: DENY
  rules:
  - to:
    - operation:
        ports:
        - "9090"
    when:
    - key: request.headers[upgrade]
      values:
      - '*'
