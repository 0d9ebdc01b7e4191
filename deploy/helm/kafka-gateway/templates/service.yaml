# The name resolves to every gateway. A standby refuses Kafka connections, so clients go on
# to the next address and reach the active gateway.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "gateway.labels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: admin, port: 9644}
