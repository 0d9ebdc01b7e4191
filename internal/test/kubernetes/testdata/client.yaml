apiVersion: v1
kind: Pod
metadata: {name: NAME}
spec:
  restartPolicy: Never
  enableServiceLinks: false
  terminationGracePeriodSeconds: 400 # for the final check of a rehearsal
  hostAliases: [{ip: OUTSIDE, hostnames: [kafka.example.com]}]
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: client
      image: IMAGE
      args: ARGS
      workingDir: /client
      resources: {requests: {cpu: 100m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: client, mountPath: /client}]
  volumes:
    - {name: client, secret: {secretName: client}}
