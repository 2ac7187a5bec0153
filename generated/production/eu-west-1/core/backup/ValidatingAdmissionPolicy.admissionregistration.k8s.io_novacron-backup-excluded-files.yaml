# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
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
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - CREATE
      resources:
      - pods
    objectSelector:
      matchExpressions:
      - key: velero.io/pod-volume-backup
        operator: Exists
  matchConditions:
  - name: its-pod
    expression: params.metadata.name == object.metadata.name
  variables:
  - name: claim
    expression: params.spec.pod.namespace + '/' + params.metadata.annotations['velero.io/pvc-name']
  - name: excluded
    expression: '[]'
  validations:
  - expression: '!variables.excluded.exists(pattern, string(variables.claim).matches(pattern))'
    message: The fleet excludes this volume from backups, but its PVC has no label yet. Sync the team's Application, or label the PVC velero.io/exclude-from-backup=true with kubectl
    reason: Forbidden
  paramKind:
    apiVersion: velero.io/v1
    kind: PodVolumeBackup
