{{- include "gateway.checkProtocols" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "gateway.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
  {{- with and (include "gateway.embedded" .) (include "gateway.claimWithStore" .) }}
  annotations:
    kafka-gateway/claim-with-store: {{ quote . }}
  {{- end }}
data:
  config.yaml: | {{- include "gateway.config" . | nindent 4 }}
