{{- define "gateway.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "gateway.address" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:9092
{{- end }}

{{- define "gateway.defaults" -}}
listen: 0.0.0.0:9092
advertise: {{ include "gateway.address" . }}
admin:
  listen: 0.0.0.0:9644
storage:
  backend: iggy
iggy:
  address: {{ required "set iggy.address to the Iggy server's host:port" .Values.iggy.address | quote }}
  standby: true
groups:
  coordinator: durable
log:
  format: json
{{- end }}

{{- define "gateway.config" -}}
{{ mergeOverwrite (include "gateway.defaults" . | fromYaml) .Values.config | toYaml }}
{{- end }}
