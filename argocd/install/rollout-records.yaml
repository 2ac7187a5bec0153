# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/rollout-records.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: rolloutrecords.novacron.io
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  group: novacron.io
  scope: Namespaced
  names:
    kind: RolloutRecord
    plural: rolloutrecords
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        description: Written by a NovaCron rollout. spec.source.name is the last release that it proved.
        type: object
        properties:
          spec:
            type: object
            properties:
              source:
                type: object
                properties:
                  repoURL:
                    type: string
                  targetRevision:
                    type: string
                  name:
                    type: string
