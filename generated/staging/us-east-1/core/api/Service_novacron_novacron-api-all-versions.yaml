# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: Service
metadata:
  name: novacron-api-all-versions
  namespace: novacron
  labels:
    app: novacron-api
    app.kubernetes.io/name: novacron-api
    app.kubernetes.io/component: api
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  type: ClusterIP
  selector:
    app: novacron-api
  ports:
  - name: http
    protocol: TCP
    appProtocol: http
    port: 80
    targetPort: http
  - name: metrics
    protocol: TCP
    appProtocol: http
    port: 8081
    targetPort: metrics
