# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/freezes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-freezes-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - argoproj.io
      apiVersions:
      - v1alpha1
      operations:
      - CREATE
      - UPDATE
      resources:
      - applications
  matchConditions:
  - name: has-freezes
    expression: object.metadata.?annotations[?'novacron.io/freezes'].hasValue()
  - name: not-an-override
    expression: '!object.metadata.?annotations[?''novacron.io/override''].hasValue()'
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: changes-region
    expression: oldObject == null || (!request.dryRun && (oldObject == null || object.spec.?source.?name != oldObject.spec.?source.?name)) || object.spec.?destination != oldObject.spec.?destination || (object.metadata.?labels[?'novacron.io/part'].orValue('') == 'add-ons' && (object.spec.?source.?targetRevision != oldObject.spec.?source.?targetRevision || object.spec.?source.?repoURL != oldObject.spec.?source.?repoURL || object.spec.?source.?helm != oldObject.spec.?source.?helm))
  variables:
  - name: now
    expression: object.metadata.managedFields.map(entry, has(entry.time), timestamp(entry.time)).max()
  - name: freezes
    expression: object.metadata.annotations['novacron.io/freezes'].split(';').map(entry, entry.split(','))
  - name: active
    expression: 'variables.freezes.map(freeze, freeze[1].contains(''-'') ? int(freeze[1].replace(''-'', '''').replace('' '', '''').replace('':'', '''')) <= (((variables.now.getFullYear(freeze[3]) * 100 + variables.now.getMonth(freeze[3]) + 1) * 100 + variables.now.getDate(freeze[3])) * 100 + variables.now.getHours(freeze[3])) * 100 + variables.now.getMinutes(freeze[3]) && (((variables.now.getFullYear(freeze[3]) * 100 + variables.now.getMonth(freeze[3]) + 1) * 100 + variables.now.getDate(freeze[3])) * 100 + variables.now.getHours(freeze[3])) * 100 + variables.now.getMinutes(freeze[3]) < int(freeze[2].replace(''-'', '''').replace('' '', '''').replace('':'', '''')) : (variables.now.getDayOfWeek(freeze[3]) * 1440 + variables.now.getHours(freeze[3]) * 60 + variables.now.getMinutes(freeze[3]) - (["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"].indexOf(freeze[1].substring(0, 3)) * 1440 + int(freeze[1].substring(4, 6)) * 60 + int(freeze[1].substring(7))) + 10080) % 10080 < ((["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"].indexOf(freeze[2].substring(0, 3)) * 1440 + int(freeze[2].substring(4, 6)) * 60 + int(freeze[2].substring(7))) - (["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"].indexOf(freeze[1].substring(0, 3)) * 1440 + int(freeze[1].substring(4, 6)) * 60 + int(freeze[1].substring(7))) + 10080) % 10080, freeze[0] + '' until '' + freeze[2] + '' ('' + freeze[3] + '')'')'
  validations:
  - expression: size(variables.active) == 0
    message: the environment is frozen
    reason: Forbidden
    messageExpression: '''the environment is frozen by '' + variables.active.join('' and '')'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-freezes-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-freezes-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
