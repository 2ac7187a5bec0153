# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-backup-excluded-files
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: backup
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-backup-excluded-files
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: velero
  paramRef:
    namespace: velero
    selector:
      matchExpressions:
      - key: velero.io/pvc-uid
        operator: Exists
    parameterNotFoundAction: Allow
