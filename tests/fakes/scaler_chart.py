"""A chart like KEDA's that is not a built-in add-on, and a custom resource that needs it."""

from __future__ import annotations

from typing import Any, Final

NAME: Final = "scaler"

_CRD: Final = """\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: PLURAL.scaler.example.com}
spec:
  group: scaler.example.com
  names: {kind: KIND, plural: PLURAL}
  scope: SCOPE
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: {type: object, properties: {maxReplicas: {type: integer}}}
"""

_TEMPLATE: Final = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: "{{ .Release.Name }}"}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {app: "{{ .Release.Name }}"}}
  template:
    metadata: {labels: {app: "{{ .Release.Name }}"}}
    spec:
      containers: [{name: main, image: "scaler:{{ .Chart.Version }}"}]
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: "{{ .Release.Name }}"}
handler: runc
{{- if .Values.watched }}
---
apiVersion: v1
kind: LimitRange
metadata: {name: {{ .Release.Name }}, namespace: "{{ .Values.watched }}"}
spec: {limits: [{type: Container, defaultRequest: {cpu: 10m}}]}
{{- end }}
{{- with .Values.volume }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, labels: {{ toJson .labels }}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- end }}
{{- if .Values.issuer }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: "{{ .Release.Name }}"}
spec: {selfSigned: {}}
{{- end }}
"""


def chart_files(version: str) -> dict[str, str]:
    """Return the chart. The built-in charts have neither its LimitRange nor its RuntimeClass."""
    files = {
        f"{NAME}/Chart.yaml": f"apiVersion: v2\nname: {NAME}\nversion: {version}\n",
        f"{NAME}/values.yaml": "replicas: 1\nwatched: ''\nissuer: false\n",
        f"{NAME}/templates/all.yaml": _TEMPLATE,
    }
    for kind, scope in (("ScaledObject", "Namespaced"), ("ClusterTrigger", "Cluster")):
        crd = _CRD.replace("KIND", kind).replace("PLURAL", f"{kind.lower()}s").replace("SCOPE", scope)
        files[f"{NAME}/crds/{kind}.yaml"] = crd
    return files


def custom_resource(namespace: str, kind: str = "ScaledObject", **spec: object) -> dict[str, Any]:
    metadata = {"name": "web", "namespace": namespace}
    return {"apiVersion": "scaler.example.com/v1", "kind": kind, "metadata": metadata, "spec": spec}
