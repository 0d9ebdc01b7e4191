# Saves an archive on the claim kafka-backups every night, and keeps the newest seven. See docs/tasks/kubernetes-data.md.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: kafka-backup
spec:
  schedule: 0 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {app.kubernetes.io/name: kafka-backup}
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: 43200 # so that a stuck job does not block the next night's
      template:
        metadata:
          labels: {app.kubernetes.io/name: kafka-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          # These two must be the chart's, or the pod may not start on the gateway's node.
          tolerations: []
          imagePullSecrets: []
          affinity:
            # The store's socket works only on the gateway's node.
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: kafka-0}}
            # concurrencyPolicy ignores a job that you start yourself. Without this rule, one job could
            # replace new.tar after another has checked it, and that other job would keep it unchecked.
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector: {matchLabels: {app.kubernetes.io/name: kafka-backup}}
          # The IDs must be those of the chart's podSecurityContext.
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          # Each step runs only if the one before it has succeeded.
          initContainers:
            - name: clean # up after killed jobs, whose files would fill the claim
              image: busybox:1.37
              command: [sh, -ec, "rm -f new.tar.*.partial"]
              <<: &volumes
                workingDir: /backups
                volumeMounts: [{name: data, mountPath: /var/lib/kafka-gateway, readOnly: true}, {name: backups, mountPath: /backups}]
                securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
            - name: save
              image: IMAGE
              args: [storage, backup, new.tar]
              <<: *volumes
            - name: check
              image: IMAGE
              args: [storage, restore, new.tar, --dry-run, --strict]
              <<: *volumes
          containers:
            - name: keep
              image: busybox:1.37
              command:
                - sh
                - -ec
                - |
                  archive=kafka-$(date -u +%Y%m%d-%H%M%S).tar
                  mv new.tar $archive
                  sync
                  ls -r kafka-????????-??????.tar | grep -vx $archive | tail -n +7 | xargs rm -f
                  ls -l
              <<: *volumes
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: kafka}
            - name: backups
              persistentVolumeClaim: {claimName: kafka-backups}
