before:
  object.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: novacron-api, namespace: novacron}
    spec:
      template: {spec: {containers: [{name: main, env: [{name: NOVACRON_SIGN_ON, value: '{"proxy": "sso"}'}]}]}}
after:
  object.yaml: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: novacron-api, namespace: novacron}
    spec:
      template: {spec: {containers: [{name: main, env: [{name: NOVACRON_SIGN_ON, value: "{proxy"}]}]}}
