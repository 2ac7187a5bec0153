# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/region-order.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-region-order-argocd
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
    - apiGroups:
      - novacron.io
      apiVersions:
      - v1alpha1
      operations:
      - CREATE
      - UPDATE
      resources:
      - rolloutrecords
  matchConditions:
  - name: promotes
    expression: '(oldObject == null || !(object.spec.?source.?targetRevision == oldObject.spec.?source.?targetRevision && object.spec.?source.?repoURL == oldObject.spec.?source.?repoURL && object.spec.?source.?helm == oldObject.spec.?source.?helm) || (oldObject.metadata.?annotations[?''novacron.io/override''].hasValue() && !object.metadata.?annotations[?''novacron.io/override''].hasValue())) && !request.dryRun && object.spec.?source.?chart == params.spec.?source.?chart && object.metadata.?labels[?''novacron.io/chart''].orValue('''') == params.metadata.?labels[?''novacron.io/chart''].orValue('''') && object.metadata.?labels[?''novacron.io/part''].orValue('''') == params.metadata.?labels[?''novacron.io/part''].orValue('''') && (object.metadata.?labels[?''novacron.io/environment''].orValue('''') != params.metadata.?labels[?''novacron.io/environment''].orValue('''') ? !request.dryRun && (oldObject == null || object.spec.?source.?name != oldObject.spec.?source.?name) && object.metadata.?annotations[?''novacron.io/after-release''].hasValue() && object.metadata.?labels[?''novacron.io/after''].orValue('''') == params.metadata.?labels[?''novacron.io/environment''].orValue('''') && !(params.metadata.?labels[?''novacron.io/region''].orValue('''') in object.metadata.?annotations[?''novacron.io/after-lost''].orValue('''').split('','')) : object.metadata.?annotations[?''novacron.io/waves''].hasValue())'
  variables:
  - name: isEarlierEnvironment
    expression: object.metadata.?labels[?'novacron.io/environment'].orValue('') != params.metadata.?labels[?'novacron.io/environment'].orValue('')
  - name: waves
    expression: object.metadata.annotations['novacron.io/waves'].split(' ')
  - name: wavesAhead
    expression: 'variables.isEarlierEnvironment ? 1 : (variables.waves.map(wave, object.metadata.?labels[?''novacron.io/region''].orValue('''') in wave.split('','')) + [true]).indexOf(true) - (variables.waves.map(wave, params.metadata.?labels[?''novacron.io/region''].orValue('''') in wave.split('','')) + [true]).indexOf(true)'
  - name: isAddOn
    expression: object.metadata.?labels[?'novacron.io/part'].orValue('') == 'add-ons'
  - name: sync
    expression: params.?status.?sync.orValue({})
  - name: health
    expression: params.?status.?health.?status.orValue('Unknown')
  - name: lastSync
    expression: params.?status.?operationState.orValue({})
  - name: succeeded
    expression: variables.lastSync.?phase.orValue('Succeeded') == 'Succeeded'
  - name: hasCommit
    expression: params.spec.?source.?targetRevision == variables.sync.?comparedTo.?source.?targetRevision && params.spec.?source.?repoURL == variables.sync.?comparedTo.?source.?repoURL && params.spec.?source.?helm == variables.sync.?comparedTo.?source.?helm && (variables.isAddOn || variables.sync.?revision == object.spec.source.?targetRevision)
  - name: hasRelease
    expression: params.spec.?source.?name == object.metadata.?annotations[?'novacron.io/after-release'] && params.spec.?source.?name == variables.sync.?comparedTo.?source.?name
  - name: hasFailed
    expression: '!variables.succeeded && (variables.lastSync.?syncResult.?revision == variables.sync.?revision || params.metadata.?annotations[?''novacron.io/has-hooks''].hasValue())'
  - name: soak
    expression: 'duration(variables.isEarlierEnvironment ? params.metadata.?annotations[?''novacron.io/soak''].orValue(''0s'') : object.metadata.?annotations[?''novacron.io/soak''].orValue(''0s''))'
  - name: history
    expression: params.?status.?history.orValue([])
  - name: changedAt
    expression: 'timestamp(variables.succeeded && size(variables.history) > 0 ? variables.history[size(variables.history) - 1].deployedAt : variables.lastSync.?finishedAt.orValue(''1970-01-01T00:00:00Z''))'
  - name: needsSoak
    expression: variables.soak > duration('0s') && (variables.wavesAhead == 1 || variables.isAddOn) && (oldObject == null || oldObject.metadata.?annotations[?'novacron.io/override'].hasValue() || variables.isEarlierEnvironment || (oldObject.?metadata.?managedFields.orValue([]).map(entry, entry.operation == 'Apply' && has(entry.time), timestamp(entry.time)) + [timestamp('1970-01-01T00:00:00Z')]).max() < variables.changedAt + variables.soak)
  - name: healthySince
    expression: '[variables.changedAt, timestamp(params.status.health.?lastTransitionTime.orValue(''1970-01-01T00:00:00Z''))].max()'
  - name: longestSoak
    expression: duration(string(variables.soak.getSeconds() * 2) + 's')
  - name: finalPart
    expression: duration(string([variables.soak.getSeconds() / 5, 90].min()) + 's')
  - name: soakEnd
    expression: '[[variables.healthySince + variables.soak, variables.changedAt + variables.longestSoak].min(), variables.healthySince + variables.finalPart].max()'
  - name: now
    expression: object.metadata.managedFields.map(entry, has(entry.time), timestamp(entry.time)).max()
  - name: needsResponse
    expression: variables.needsSoak && object.metadata.?annotations[?'argocd.argoproj.io/refresh'].hasValue() && !variables.isEarlierEnvironment
  - name: requestedAt
    expression: (params.?metadata.?managedFields.orValue([]).map(entry, entry.operation == 'Apply' && has(entry.time), timestamp(entry.time)) + [timestamp('1970-01-01T00:00:00Z')]).max()
  - name: hasResponded
    expression: 'params.metadata.?annotations[?''argocd.argoproj.io/refresh''].hasValue() ? variables.requestedAt >= variables.soakEnd + duration(''2m'') : variables.requestedAt >= variables.soakEnd'
  - name: isProbed
    expression: params.metadata.?annotations[?'argocd.argoproj.io/refresh'].hasValue() || variables.now < variables.requestedAt + duration('10m')
  - name: obstacle
    expression: 'params.metadata.?annotations[?''novacron.io/override''].hasValue() ? ''is under an override'' : variables.isEarlierEnvironment && !variables.hasRelease ? ''does not have this release yet'' : !variables.isEarlierEnvironment && !variables.hasCommit ? ''does not have this commit yet'' : has(params.operation) ? ''is syncing'' : variables.sync.status != ''Synced'' ? ''is '' + string(variables.sync.status) : variables.hasFailed ? ''failed its last sync'' : variables.health != ''Healthy'' ? ''is '' + string(variables.health) : variables.needsSoak && variables.now < variables.soakEnd ? ''soaks until '' + string(variables.soakEnd) : variables.needsResponse && variables.isProbed && !variables.hasResponded ? ''has not responded since its soak ended'' : '''''
  validations:
  - expression: variables.wavesAhead <= 0 || variables.obstacle == ''
    messageExpression: '''waiting for '' + string(params.metadata.name) + '', which '' + variables.obstacle'
    reason: Forbidden
  paramKind:
    apiVersion: argoproj.io/v1alpha1
    kind: Application
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.0
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "0"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "0"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.1
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "1"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "1"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.2
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "2"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "2"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.3
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "3"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "3"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.4
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "4"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "4"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.5
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "5"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "5"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.6
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "6"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "6"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.7
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "7"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "7"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.8
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "8"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "8"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.9
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "9"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "9"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.10
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "10"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "10"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.11
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "11"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "11"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.12
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "12"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "12"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.13
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "13"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "13"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.14
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "14"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "14"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order-argocd.15
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "15"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "15"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-region-order.release-argocd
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
  - name: changes-release
    expression: (object.metadata.?annotations[?'novacron.io/after-release'].orValue('') != '' || object.metadata.?annotations[?'novacron.io/approval'].orValue('') != '') && ((!request.dryRun && (oldObject == null || object.spec.?source.?name != oldObject.spec.?source.?name)) || (!request.dryRun && object.metadata.?annotations[?'novacron.io/after-known'].orValue('') != '' && (oldObject == null || oldObject.metadata.?annotations[?'novacron.io/after-known'].orValue('') != object.metadata.?annotations[?'novacron.io/after-known'].orValue(''))))
  variables:
  - name: current
    expression: 'oldObject == null ? '''' : oldObject.spec.?source.?name.orValue(oldObject.spec.?source.?targetRevision.orValue(''''))'
  validations:
  - expression: object.metadata.?annotations[?'novacron.io/after-release'].orValue('') != 'overridden'
    messageExpression: '''waiting for '' + string(object.metadata.?labels[?''novacron.io/after''].orValue('''')) + '', which is under an override'''
    reason: Forbidden
  - expression: object.metadata.?annotations[?'novacron.io/after-release'].orValue('') in ['', object.metadata.?annotations[?'novacron.io/after-found'].orValue('')]
    messageExpression: '''waiting for '' + string(object.metadata.?labels[?''novacron.io/after''].orValue('''')) + '', which has not proved this release yet'''
    reason: Forbidden
  - expression: '!(object.metadata.?annotations[?''novacron.io/approval''].orValue('''') == ''every-release'' || (object.metadata.?annotations[?''novacron.io/approval''].orValue('''') == ''first-release'' && !request.dryRun && object.metadata.?annotations[?''novacron.io/after-known''].orValue('''') != '''' && (oldObject == null || oldObject.metadata.?annotations[?''novacron.io/after-known''].orValue('''') != object.metadata.?annotations[?''novacron.io/after-known''].orValue('''')))) || (oldObject != null && oldObject.metadata.?annotations[?''novacron.io/approved''].orValue('''') == variables.current + ''..'' + object.spec.source.name)'
    message: waiting for approval; run `novacron status`
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-region-order.release-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-region-order.release-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-find-release-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  paramKind:
    apiVersion: novacron.io/v1alpha1
    kind: RolloutRecord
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
    objectSelector:
      matchExpressions:
      - key: novacron.io/after
        operator: Exists
  matchConditions:
  - name: has-release
    expression: '!request.dryRun && (oldObject == null || object.spec.?source.?name != oldObject.spec.?source.?name) && object.metadata.?annotations[?''novacron.io/after-release''].hasValue() && object.metadata.?labels[?''novacron.io/after''].orValue('''') == params.metadata.?labels[?''novacron.io/environment''].orValue('''') && object.metadata.?labels[?''novacron.io/chart''].orValue('''') == params.metadata.?labels[?''novacron.io/chart''].orValue('''') && object.metadata.?labels[?''novacron.io/part''].orValue('''') == params.metadata.?labels[?''novacron.io/part''].orValue('''') && params.spec.?source.?name.orValue('''') == object.metadata.?annotations[?''novacron.io/after-release''].orValue('''')'
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '[JSONPatch{op: ''add'', path: ''/metadata/annotations/novacron.io~1after-found'', value: object.metadata.?annotations[?''novacron.io/after-release''].orValue('''')}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.0
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "0"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "0"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.1
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "1"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "1"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.2
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "2"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "2"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.3
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "3"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "3"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.4
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "4"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "4"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.5
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "5"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "5"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.6
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "6"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "6"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.7
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "7"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "7"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.8
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "8"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "8"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.9
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "9"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "9"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.10
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "10"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "10"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.11
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "11"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "11"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.12
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "12"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "12"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.13
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "13"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "13"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.14
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "14"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "14"
    parameterNotFoundAction: Allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-find-release-argocd.15
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-find-release-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
    objectSelector:
      matchLabels:
        novacron.io/order-shard: "15"
  paramRef:
    selector:
      matchLabels:
        novacron.io/order-shard: "15"
    parameterNotFoundAction: Allow
