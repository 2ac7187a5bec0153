# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-backup-claims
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
      - UPDATE
      resources:
      - persistentvolumes
  matchConditions:
  - name: unclaimed
    expression: '!has(oldObject.spec.claimRef)'
  - name: being-bound
    expression: object.spec.?claimRef.?uid.hasValue()
  - name: for-velero
    expression: object.spec.?claimRef.?namespace.orValue('') == 'velero'
  validations:
  - expression: '!object.spec.claimRef.?name.orValue('''').matches(''^((.+-|.{58})[bcdfghjklmnpqrstvwxz2456789]{5}|novacron-files-[0-9a-f-]{36})(-cache)?$'')'
    message: Velero would delete this volume after using it for a temporary PVC. Reserve the volume for its own PVC by setting spec.claimRef.namespace and spec.claimRef.name
    reason: Forbidden
