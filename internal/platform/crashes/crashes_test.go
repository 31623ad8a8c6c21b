package crashes

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func enter(t *testing.T, dir, version string) *Record {
	t.Helper()
	r := New(dir, slog.New(slog.DiscardHandler))
	r.Enter(version)
	t.Cleanup(r.Leave)
	return r
}

// crash does what the operating system does when a process dies.
func (r *Record) crash() {
	r.ownFile.Close()
	r.ownFile = nil
}

func TestOnlyACrashIsReported(t *testing.T) {
	dir, now := filepath.Join(t.TempDir(), "processes"), time.Now()
	serving, left, crashed := enter(t, dir, "serving"), enter(t, dir, "left"), enter(t, dir, "crashed")
	left.Leave()
	if err := os.WriteFile(filepath.Join(dir, "damaged"), []byte(`{"pid":`), 0o600); err != nil {
		t.Fatal(err)
	}
	serving.scan(now)
	if got := serving.Recent(now); len(got) > 0 {
		t.Fatalf("before the crash: %v", got)
	}
	crashed.crash()
	serving.Add(Crash{PID: os.Getpid(), Noticed: now})
	serving.scan(now)
	got := serving.Recent(now)
	if len(got) != 1 || got[0].Version != "crashed" {
		t.Fatalf("after the crash: %v", got)
	}
	if later := enter(t, dir, "later").Recent(now); !slices.EqualFunc(later, got, Crash.Same) {
		t.Errorf("a later process reports %v, want %v", later, got)
	}
	serving.scan(now.Add(period + time.Second))
	if got, files := serving.Recent(now), serving.paths(); len(got) > 0 || len(files) != 3 {
		t.Errorf("after the period: %v, and the files %v", got, files)
	}
}

func TestRepeatedCrashesLeaveFewFiles(t *testing.T) {
	dir := t.TempDir()
	for range 2 * maxCrashes {
		enter(t, dir, "crashed").crash()
	}
	r := enter(t, dir, "serving")
	if got, files := r.Recent(time.Now()), r.paths(); len(got) != maxCrashes || len(files) != maxCrashes+1 {
		t.Errorf("%d crashes and %d files", len(got), len(files))
	}
}

func TestWithoutADirectoryOnlyAddedCrashesAreReported(t *testing.T) {
	r, now := enter(t, "", "serving"), time.Now()
	r.Add(Crash{PID: 7, Noticed: now})
	if got, later := r.Recent(now), r.Recent(now.Add(2*period)); len(got) != 1 || len(later) > 0 {
		t.Errorf("got %v, and later %v", got, later)
	}
}

func TestFormat(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "7-1"), []byte(`{"pid":7,"version":"0.12.0","later":1}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := enter(t, dir, "serving").Recent(time.Now()); len(got) != 1 || got[0].String() != "process 7 (version 0.12.0)" {
		t.Errorf("got %v", got)
	}
}
