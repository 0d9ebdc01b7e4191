# An idle pod from which to copy the archives of backup.yaml. See docs/tasks/kubernetes-data.md.
apiVersion: v1
kind: Pod
metadata:
  name: kafka-archives
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  # These two must be the chart's, or the pod may not start on the gateway's node.
  tolerations: []
  imagePullSecrets: []
  terminationGracePeriodSeconds: 1
  # On another node, this pod would keep the claim from the next backup. It must also run without a gateway.
  affinity:
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: kafka-0}}
  # The IDs must be those of the chart's podSecurityContext.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: shell
      image: busybox:1.37
      command: [sleep, 720h]
      workingDir: /backups
      volumeMounts: [{name: backups, mountPath: /backups}]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: kafka-backups}
