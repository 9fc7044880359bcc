{{- /* Prints a file of the chart. .Files.Get returns nothing for a missing file, and an upgrade would then delete its
objects. Git on Windows may have changed the ends of the lines. */ -}}
{{- define "fleetgate.file" }}
{{- $name := index . 1 }}
{{- $text := (index . 0).Files.Get $name | replace "\r\n" "\n" }}
{{- if not (trim $text) }}
{{- fail (printf "the chart's file %s is missing or empty: use a complete copy of deploy/chart, and see that .helmignore and .sourceignore keep the file" $name) }}
{{- end }}
{{- $text }}
{{- end }}
