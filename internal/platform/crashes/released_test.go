package crashes

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.
func TestReleasedProcessRecordsOpen(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/0.19.0")); err != nil {
		t.Fatal(err)
	}
	noticed := time.Date(2027, 1, 5, 12, 32, 25, 502189636, time.UTC)
	now := noticed.Add(time.Minute)
	r := New(filepath.Join(dir, "sluice-node-1.processes"), slog.New(slog.DiscardHandler))
	r.scan(now)
	// The second process has noticed the crash of the first one, and was running when the files were copied.
	want := []Crash{{PID: 7112, Version: "0.19.0", Noticed: now}, {PID: 6866, Version: "0.19.0", Noticed: noticed}}
	if got := r.Recent(now); !slices.Equal(got, want) {
		t.Errorf("the crashes are %v, want %v", got, want)
	}
}
