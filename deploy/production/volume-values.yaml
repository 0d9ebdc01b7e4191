# Helm values for the embedded store on a replicated volume. See docs/tasks/kubernetes.md.
# They have no security: add secure-values.yaml.
embedded:
  enabled: true
  size: 100Gi
  # Replace this with a class of synchronously replicated block storage. Its parameter
  # csi.storage.k8s.io/fstype must be xfs or ext4.
  storageClassName: replicated
config:
  storage:
    must_exist: true # only embedded.createStore creates a store
  topics:
    accept_any_replication_factor: true # the volume provides the copies
