# The name resolves to every gateway. A standby refuses Kafka connections, so clients go on
# to the next address and reach the active gateway. With scaleOut, each pod also gets a name below it.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # No gateway is ready while Iggy is down. The name must still resolve, because a Java
  # client fails at startup if it cannot resolve any bootstrap address. With scaleOut, clients are
  # also sent to a pod before its first probe has passed, and while it hands its partitions over.
  publishNotReadyAddresses: true
  selector: {{- include "gateway.labels" . | nindent 4 }}
  ports:
    {{- range $name, $port := include "gateway.ports" . | fromYaml }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
