before:
  web.yaml: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {app.yaml: 'hosts: [a]'}}"
after:
  web.yaml: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {app.yaml: 'hosts: [a, b'}}"
