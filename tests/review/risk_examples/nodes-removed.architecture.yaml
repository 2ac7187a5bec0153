before:
  object.yaml: |
    apiVersion: karpenter.sh/v1
    kind: NodePool
    metadata: {name: general}
    spec:
      template: {spec: {requirements: [{key: kubernetes.io/arch, operator: In, values: [amd64]}]}}
after:
  object.yaml: |
    apiVersion: karpenter.sh/v1
    kind: NodePool
    metadata: {name: general}
    spec:
      template: {spec: {requirements: [{key: kubernetes.io/arch, operator: In, values: [arm64]}]}}
