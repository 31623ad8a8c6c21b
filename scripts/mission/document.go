package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// Headings of the page in docs/results.
const (
	pageHeading      = "# Many tenants on one bucket\n"
	realisticHeading = "\n## Realistic workload\n\n"
	simpleHeading    = "\n## Simple workloads\n\n"
)

// writeSection replaces one section of the page and keeps the other.
func writeSection(path, heading, text string) error {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	sections := map[string]string{}
	rest, simple, _ := strings.Cut(string(old), simpleHeading)
	_, sections[realisticHeading], _ = strings.Cut(rest, realisticHeading)
	sections[simpleHeading] = simple
	sections[heading] = text
	page := pageHeading
	for _, h := range []string{realisticHeading, simpleHeading} {
		if sections[h] != "" {
			page += h + sections[h]
		}
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

// provenance states how and where a section was measured.
func provenance(o options) string {
	return fmt.Sprintf("Written by `go run ./scripts/mission %s` on %s: %s, %d cores, %s, %s. Tenants, nodes and server share the machine.",
		strings.Join(o.args, " "), time.Now().Format(time.DateOnly), rig.CPUModel(), runtime.NumCPU(), runtime.GOOS, runtime.Version())
}
