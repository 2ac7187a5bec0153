# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: novacron-volume-policy
  namespace: velero
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: backup
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
data:
  policy.yaml: |
    version: v1
    volumePolicies:
    - conditions: {"pvcLabels": {"velero.io/exclude-from-backup": "true"}}
      action: {type: skip}
    - conditions: {"pvcPhase": ["Pending"]}
      action: {type: skip}
    - conditions: {"capacity": "1,", "volumeTypes": ["azureFile", "fc", "flexVolume", "iscsi", "local", "nfs", "vsphereVolume"]}
      action: {type: fs-backup}
    - conditions: {"capacity": "1,", "csi": {"driver": "csi.hetzner.cloud"}}
      action: {type: fs-backup}
    - conditions: {"capacity": "1,", "csi": {"driver": "efs.csi.aws.com"}}
      action: {type: fs-backup}
    - conditions: {"capacity": "1,", "csi": {"driver": "smb.csi.k8s.io"}}
      action: {type: fs-backup}
    - conditions: {"csi": {"driver": "ebs.csi.aws.com"}, "storageClass": ["auto-ebs-sc", "ebs-csi-default-sc", "ebs-sc", "gp2", "gp3", "novacron-consensus", "novacron-postgresql"]}
      action: {type: snapshot}
