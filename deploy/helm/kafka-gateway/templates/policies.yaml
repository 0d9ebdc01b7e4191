apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "gateway.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  # A broken pod serves nobody, and another node may be its cure.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "gateway.labels" . | nindent 6 }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "gateway.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "gateway.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- /* An empty list would open every port. */}}
        {{- range or (omit (include "gateway.ports" . | fromYaml) "admin" "registry") (fail "config has no Kafka listener; set listen or listeners") }}
        - port: {{ . }}
        {{- end }}
        {{- with (include "gateway.ports" . | fromYaml).registry }}
        - port: {{ . }}
        {{- end }}
    {{- with and (not (include "gateway.embedded" .)) (include (include "gateway.scaleOut" . | empty | ternary "gateway.relayPort" "gateway.peerPort") .) }}
    # Active gateways call each other, and standbys relay connections.
    - ports: [{port: {{ . }}}]
      from:
        - podSelector:
            matchLabels: {{- include "gateway.labels" $ | nindent 14 }}
    {{- end }}
    {{- with .Values.adminPeers }}
    - ports: [{port: admin}]
      from: {{ toJson . }}
    {{- end }}
