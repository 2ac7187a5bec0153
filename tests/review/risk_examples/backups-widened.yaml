before:
  backup.yaml: |
    apiVersion: velero.io/v1
    kind: Schedule
    metadata: {name: daily}
    spec: {schedule: "@daily", template: {includedNamespaces: [shop]}}
after:
  backup.yaml: |
    apiVersion: velero.io/v1
    kind: Schedule
    metadata: {name: daily}
    spec: {schedule: "@daily", template: {includedNamespaces: [shop, blog]}}
