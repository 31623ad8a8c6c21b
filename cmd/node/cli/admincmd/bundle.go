package admincmd

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/tds"
)

// fleetTables are collected from all nodes.
var fleetTables = []string{
	"version", "config", "health", "errors", "buckets", "databases", "stats", "statements", "tenants", "pooling", "blockers", "pools",
	"clients", "users", "backends", "queue", "pins", "pauses", "moves", "removals", "redirects", "lists",
}

// Bundle holds the options for a diagnostic archive.
type Bundle struct {
	Client     *adminclient.Client
	Timeout    time.Duration // timeout for fetching each file of the archive
	Version    string        // this program's version
	CPUSeconds uint          // duration of the CPU profile; 0 for none
}

// part is a file of the archive.
type part struct {
	name  string
	fetch func(context.Context) ([]byte, error)
}

func (b Bundle) parts() []part {
	parts := []part{
		{"goroutine.pprof", b.page("/debug/pprof/goroutine", nil)},
		{"heap.pprof", b.page("/debug/pprof/heap", nil)},
		{"metrics.txt", b.page("/debug/metrics", nil)},
		{"report.txt", b.page("/debug/report", url.Values{"format": {"text"}})},
		{"report.json", b.page("/debug/report", nil)},
		{"console/nodes.txt", b.table("SHOW NODES")},
	}
	for _, name := range fleetTables {
		parts = append(parts, part{"console/" + name + ".txt", b.table("FLEET SHOW " + name)})
	}
	if b.CPUSeconds > 0 {
		parts = append(parts, part{"cpu.pprof", b.page("/debug/pprof/profile", url.Values{"seconds": {strconv.Itoa(int(b.CPUSeconds))}})})
	}
	return parts
}

func (b Bundle) page(path string, query url.Values) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		r, err := b.Client.Debug(ctx, http.MethodGet, path, query, "")
		return r.Body, err
	}
}

func (b Bundle) table(command string) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) ([]byte, error) {
		tables, err := b.Client.Console(ctx, command)
		var text bytes.Buffer
		for _, t := range tables {
			maskPinNames(t)
			t.WriteText(&text)
		}
		return text.Bytes(), err
	}
}

// maskPinNames hides the names of pins, because a lock's name is a literal from a client's SQL.
func maskPinNames(t status.Table) {
	for i, c := range t.Columns {
		hasNames := c.Name == "pins" && c.Kind != tds.ResultInt || c.Name == "name" && i > 0 && t.Columns[i-1].Name == "reason"
		for _, row := range t.Rows {
			if hasNames && row[i] != nil && row[i] != "" {
				row[i] = "?"
			}
		}
	}
}

// Write writes the ZIP archive to w. A node in trouble may not answer every request, so Write skips
// the files that it cannot fetch, and returns a message for each. Only the first file is required,
// because it proves that the user has access to the node.
func (b Bundle) Write(ctx context.Context, w io.Writer) (missing []string, err error) {
	archive, now := zip.NewWriter(w), time.Now()
	add := func(name string, content []byte) error {
		f, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: now})
		if err == nil {
			_, err = f.Write(content)
		}
		return err
	}
	for i, p := range b.parts() {
		limited, cancel := context.WithTimeout(ctx, b.Timeout+time.Duration(b.CPUSeconds)*time.Second)
		content, err := p.fetch(limited)
		cancel()
		if err != nil && (i == 0 || ctx.Err() != nil) {
			return nil, err
		}
		if err != nil {
			missing = append(missing, status.Printable(p.name+" is missing: "+err.Error()))
		} else if err := add(p.name, content); err != nil {
			return nil, err
		}
	}
	about := fmt.Appendf(nil, "Written on %s by sluice %s (%s, %s/%s).\nMetrics and profiles are those of %s.\n%s\n",
		now.UTC().Format(time.RFC3339), b.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, b.Client.Address(), strings.Join(missing, "\n"))
	if err := add("about.txt", about); err != nil {
		return nil, err
	}
	return missing, archive.Close()
}
