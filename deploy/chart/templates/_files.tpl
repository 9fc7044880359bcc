{{- /* Prints a file of the chart. .Files.Get returns nothing for a missing file, and an upgrade would then delete its
objects, so the file must have its last line. Git on Windows may have changed the ends of the lines. */ -}}
{{- define "fleetgate.file" }}
{{- $name := index . 1 }}
{{- $text := (index . 0).Files.Get $name | replace "\r\n" "\n" }}
{{- $last := ternary "}" "# The chart requires this last line." (hasSuffix ".json" $name) }}
{{- if not (hasSuffix (print "\n" $last) (trim $text)) }}
{{- fail (printf "the chart's file %s is missing, or does not end with the line %q: use a complete copy of deploy/chart, and see that .helmignore and .sourceignore keep the file" $name $last) }}
{{- end }}
{{- $text }}
{{- end }}

{{- /* Fails if a template is missing or cut short, and prints nothing. Each defines one of these names in its last line.
Both install.yaml and NOTES.txt call this, because either may be the missing one. */ -}}
{{- define "fleetgate.requireTemplates" }}
{{- range list "NOTES.txt" "dashboards.yaml" "firewall.yaml" "install.yaml" "load-balancer.yaml" "podmonitors.yaml" "prometheusrule.yaml" "rate-limits.yaml" }}
{{- include (print "fleetgate needs all of templates/" .) nil }}
{{- end }}
{{- end }}
