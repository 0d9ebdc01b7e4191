# A Job that creates ACLs, with one container for each command. See docs/tasks/kubernetes-clients.md.
apiVersion: batch/v1
kind: Job
metadata:
  name: kafka-acls
spec:
  backoffLimit: 3
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # If the chart's values have tolerations or imagePullSecrets, give this Job the same.
      tolerations: []
      imagePullSecrets: []
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: alice-orders
          args: [--allow-principal=alice, "--operation=read,write", --topic=orders]
          <<: &create
            image: IMAGE
            command: [kafka-gateway, acls, create, "--bootstrap=kafka:9093", --ca=/tls/ca.crt, --user=admin, --password-file=/admin/password]
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
            volumeMounts: [{name: ca, mountPath: /tls}, {name: admin, mountPath: /admin}]
        - name: alice-billing
          args: [--allow-principal=alice, --operation=read, --group=billing]
          <<: *create
      volumes:
        - name: ca
          secret: {secretName: kafka-tls, items: [{key: ca.crt, path: ca.crt}]}
        - name: admin
          secret: {secretName: kafka-admin}
