before:
  web.yaml: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {color: red}}"
after:
  worker.yaml: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {color: blue}}"
