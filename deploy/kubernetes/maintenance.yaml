# An idle pod with the claim of a stopped gateway. See docs/tasks/kubernetes-data.md.
apiVersion: v1
kind: Pod
metadata:
  name: kafka-maintenance
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  # These two must be the chart's, or the pod may not start on the gateway's node.
  tolerations: []
  imagePullSecrets: []
  terminationGracePeriodSeconds: 1
  # Keeps this pod and a gateway off each other's node, and so off a volume that attaches to one node.
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: kafka-0}}
  # The IDs must be those of the chart's podSecurityContext.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: gateway
      image: IMAGE
      args: [ready, --wait=720h] # the image has no other way to sleep
      <<: &volume
        workingDir: /var/lib/kafka-gateway
        volumeMounts: [{name: data, mountPath: /var/lib/kafka-gateway}, {name: backups, mountPath: /backups}]
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    - name: shell
      image: busybox:1.37
      command: [sleep, 720h]
      <<: *volume
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: kafka}
    - name: backups
      emptyDir: {} # the manual's command puts the claim of backup.yaml here
