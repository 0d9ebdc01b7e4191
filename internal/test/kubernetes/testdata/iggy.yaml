apiVersion: v1
kind: Pod
metadata: {name: iggy, labels: {app: iggy}}
spec:
  enableServiceLinks: false # they would be IGGY_ variables
  terminationGracePeriodSeconds: 1
  containers:
    - name: iggy
      image: IMAGE
      envFrom: [{configMapRef: {name: iggy}}]
      env:
        - {name: IGGY_ROOT_PASSWORD, value: secret}
        - {name: IGGY_NODE_ADVERTISED_ADDRESS, value: iggy}
      securityContext: {seccompProfile: {type: Unconfined}, capabilities: {add: [SYS_NICE, IPC_LOCK]}}
      resources: {requests: {cpu: 100m}}
      startupProbe: {tcpSocket: {port: 8090}, periodSeconds: 2, failureThreshold: 150}
      volumeMounts: [{name: tls, mountPath: /etc/iggy}, {name: data, mountPath: /app/local_data}]
  volumes:
    - {name: tls, secret: {secretName: iggy-tls}}
    - {name: data, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {name: iggy}
spec:
  selector: {app: iggy}
  ports: [{port: 8090}]
