package telemetry

import (
	"bytes"
	"fmt"
	"io"
	"strings"
)

// expose writes samples to w in the Prometheus text format. It groups the samples of each metric, as
// the format requires, under the HELP and TYPE lines from reference.go. Go runtime and process metrics
// are dropped unless they are listed there.
func expose(w io.Writer, samples []byte) {
	known := familiesByName()
	lines := map[string][][]byte{}
	var unknown [][]byte
	for line := range bytes.Lines(samples) {
		if len(line) < 2 || line[0] == '#' {
			continue
		}
		name := familyOf(known, sampleName(line))
		if name == "" {
			if bytes.HasPrefix(line, []byte("proxy_")) {
				unknown = append(unknown, line)
			}
			continue
		}
		lines[name] = append(lines[name], line)
	}
	for _, s := range reference {
		for _, f := range s.families {
			if len(lines[f.Name]) == 0 {
				continue
			}
			fmt.Fprintf(w, "# HELP %s %s\n# TYPE %s %s\n", f.Name, f.Help, f.Name, f.Kind)
			for _, line := range lines[f.Name] {
				_, _ = w.Write(line)
			}
		}
	}
	for _, line := range unknown { // samples missing from the reference are written too, so that a test detects them
		_, _ = w.Write(line)
	}
}

func sampleName(line []byte) string {
	return string(line[:max(bytes.IndexAny(line, "{ "), 0)])
}

// familyOf returns the family that a sample's name belongs to, "" if none.
func familyOf(known map[string]family, name string) string {
	if _, ok := known[name]; ok {
		return name
	}
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		base, ok := strings.CutSuffix(name, suffix)
		if f := known[base]; ok && (f.Kind == "histogram" || f.Kind == "summary" && suffix != "_bucket") {
			return base
		}
	}
	return ""
}
