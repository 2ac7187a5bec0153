before:
  object.yaml: |
    apiVersion: v1
    kind: ServiceAccount
    metadata: {name: web, annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/old"}}
after:
  object.yaml: |
    apiVersion: v1
    kind: ServiceAccount
    metadata: {name: web, annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/new"}}
