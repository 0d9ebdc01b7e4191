{{- $scaleOut := include "gateway.scaleOut" . -}}
{{- $embedded := include "gateway.embedded" . -}}
{{- $createStore := include "gateway.createStore" . -}}
apiVersion: {{ if $createStore }}batch/v1{{ else }}apps/v1{{ end }}
kind: {{ if $createStore }}Job{{ else if or $scaleOut $embedded }}StatefulSet{{ else }}Deployment{{ end }}
metadata:
  name: {{ include (empty $createStore | ternary "gateway.name" "gateway.initJob") . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  {{- if $createStore }}
  backoffLimit: 0
  {{- else }}
  replicas: {{ include "gateway.replicas" . }}
  # A new gateway gets time to read the journal, or to take partitions, before an old one stops.
  minReadySeconds: 10
  {{- if or $scaleOut $embedded }}
  serviceName: {{ include "gateway.name" . }}
  # No pod waits for another to start. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  {{- else }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  {{- end }}
  selector:
    matchLabels: {{- include "gateway.labels" . | nindent 6 }}
  {{- end }}
  template: {{- include "gateway.podTemplate" (list . (empty $createStore | ternary "serve" "init")) | nindent 4 }}
