# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: networking.istio.io/v1
kind: Gateway
metadata:
  name: novacron-api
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
    istio: ingressgateway
  servers:
  - port:
      number: 80
      name: http
      protocol: HTTP
    tls:
      httpsRedirect: true
    hosts:
    - ./api.us-east-1.novacron.example
