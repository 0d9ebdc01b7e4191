# The claim for backup.yaml. It is not in that file, so that deleting the CronJob keeps the archives.
# See docs/tasks/kubernetes-data.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: kafka-backups
  annotations: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: CLASS
  resources: {requests: {storage: SIZE}}
