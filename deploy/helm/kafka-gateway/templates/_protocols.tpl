{{/* The name of the variable that sets a configuration key. */}}
{{- define "gateway.variable" -}}
KAFKA_GATEWAY_{{ replace "." "__" . | upper }}
{{- end }}

{{/*
Fails if a listener would be open only because its protocol was left out: beside authentication, as the gateway
itself checks, or behind an external Service. A variable in env counts too, even if its value is in a Secret.
*/}}
{{- define "gateway.checkProtocols" -}}
{{- $config := include "gateway.config" . | fromYaml }}
{{- $env := dict }}
{{- range .Values.env }}
  {{- $_ := set $env .name (.value | default "unknown") }}
{{- end }}
{{- $listeners := dict }}
{{- if $config.listen }}
  {{- $_ := set $listeners "" $config }}
{{- end }}
{{- range $name, $listener := $config.listeners }}
  {{- $_ := set $listeners (printf "listeners.%s." $name) ($listener | default dict) }}
{{- end }}
{{- $secured := or ($config.sasl).users_file (hasKey $env (include "gateway.variable" "sasl.users_file")) }}
{{- $open := list }}
{{- range $section, $listener := $listeners }}
  {{- $protocol := printf "%sprotocol" $section | include "gateway.variable" | get $env | default $listener.protocol | default "" | toString | upper }}
  {{- $clientAuth := $listener.client_auth | default ($config.tls).client_auth | default "none" | toString | lower }}
  {{- if or (hasPrefix "SASL" $protocol) (and (eq $protocol "SSL") (ne $clientAuth "none")) }}
    {{- $secured = true }}
  {{- else if and (not $protocol) (not (regexMatch `(^|/)(127\.|localhost:|\[::1\])` (toString $listener.listen))) }}
    {{- $open = append $open $section }}
  {{- end }}
{{- end }}
{{- range $open }}
  {{- $advice := printf "set config.%sprotocol to SASL_SSL, or to PLAINTEXT to leave that listener open" . }}
  {{- if $secured }}
    {{- fail (printf "a listener without a protocol needs no password, although authentication is configured; %s" $advice) }}
  {{- else if eq . (printf "listeners.%s." (($.Values.externalService).listener | default "")) }}
    {{- fail (printf "the listener of externalService has no protocol, so outside clients need no password; %s" $advice) }}
  {{- end }}
{{- end }}
{{- end }}
