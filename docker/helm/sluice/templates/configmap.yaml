{{- include "sluice.checkValues" . }}
{{- include "sluice.checkFallbacks" . }}
{{- if not .Values.skipUpgradeCheck }}{{ include "sluice.checkUpgrade" . }}{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}-config
  labels: {{ include "sluice.selector" . }}
data:
  {{- include "sluice.files" . | nindent 2 }}
