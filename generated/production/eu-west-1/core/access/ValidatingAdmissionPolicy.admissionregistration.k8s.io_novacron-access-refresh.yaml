# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-access-refresh
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: access
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - external-secrets.io
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - externalsecrets
  matchConditions:
  - name: by-an-operator
    expression: request.userInfo.groups.exists(group, group in ["novacron-operators"]) || authorizer.requestResource.check('novacron-restricted').allowed()
  - name: who-may-not-update
    expression: '!authorizer.requestResource.check(''update'').allowed()'
  variables:
  - name: oldMetadata
    expression: dyn(oldObject).?metadata.orValue({})
  - name: newMetadata
    expression: dyn(object).?metadata.orValue({})
  - name: oldAnnotations
    expression: dyn(oldObject).metadata.?annotations.orValue({})
  - name: newAnnotations
    expression: dyn(object).metadata.?annotations.orValue({})
  validations:
  - expression: object.?spec == oldObject.?spec && [variables.oldMetadata, variables.newMetadata].all(fields, fields.all(key, key in ["annotations", "managedFields"] || variables.oldMetadata[?key] == variables.newMetadata[?key])) && [variables.oldAnnotations, variables.newAnnotations].all(fields, fields.all(key, key in ["force-sync"] || variables.oldAnnotations[?key] == variables.newAnnotations[?key]))
    message: Operators may only set the annotation force-sync, which refreshes the Secret. Make other changes in Git.
    reason: Forbidden
  - expression: '!object.?spec.?dataFrom.orValue([]).exists(from, from.?sourceRef.?generatorRef.hasValue())'
    message: This ExternalSecret generates its value, so a refresh could replace a password that is in use. Refreshing it requires break-glass access.
    reason: Forbidden
