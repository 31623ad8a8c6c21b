// Package crashes finds the processes of a node that have ended without shutting down.
//
// Each process keeps a locked file in a directory of the node, and removes it before it exits. An unlocked file is
// thus evidence of a crash, whatever the process was doing, and even if the whole node or its machine was restarted
// since.
package crashes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/platform/filelock"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// period is how long a crash is reported.
	period = 15 * time.Minute
	// scanInterval is how often Watch looks for crashes. It is well below the time for which
	// `sluice upgrade` watches a node.
	scanInterval = time.Second
	// maxCrashes limits the reported crashes, and so the files of a node that keeps crashing.
	maxCrashes = 10
	// maxFileBytes limits what is read of a file.
	maxFileBytes = 4096
)

// Crash is a process that has ended without shutting down. It is also the content of a process's file.
type Crash struct {
	PID     int       `json:"pid,omitempty"`     // 0 if unknown
	Version string    `json:"version,omitempty"` // empty if unknown
	Noticed time.Time `json:"noticed,omitzero"`  // zero in the file, until a process finds it unlocked
}

// Same reports whether two reports describe the same crash.
func (c Crash) Same(other Crash) bool { return c.PID == other.PID && c.Noticed.Equal(other.Noticed) }

// String names the process.
func (c Crash) String() string {
	if c.PID == 0 {
		return "the previous process"
	}
	return fmt.Sprintf("process %d (version %s)", c.PID, c.Version)
}

// Record is one process's view of the node's crashes. Without a directory, it has only those passed to Add.
type Record struct {
	dir     string
	log     *slog.Logger
	ownFile *os.File // nil unless this process has a file

	mu           sync.Mutex
	found, added []Crash
}

// New returns the record that is stored in dir. dir may be "".
func New(dir string, log *slog.Logger) *Record { return &Record{dir: dir, log: log} }

// Enter creates this process's file, so that any exit before Leave counts as a crash. It also looks for earlier crashes.
func (r *Record) Enter(version string) {
	if r.dir == "" {
		return
	}
	if err := r.createOwnFile(Crash{PID: os.Getpid(), Version: version}); err != nil {
		r.log.Warn("failed to write to limits.state_dir; a crash of this process may not be reported", "err", err)
	}
	r.scan(time.Now())
}

// createOwnFile creates, locks and then writes this process's file. Readers ignore an empty file, so they cannot
// mistake it for a crash before it is locked.
func (r *Record) createOwnFile(self Crash) (err error) {
	if err := os.Mkdir(r.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if r.ownFile, err = os.CreateTemp(r.dir, filePattern(self.PID)); err != nil {
		return err
	}
	if err := filelock.Try(r.ownFile); err != nil {
		return err
	}
	return write(r.ownFile, self)
}

func filePattern(pid int) string { return fmt.Sprint(pid, "-*") }

// Leave removes this process's file, so that its exit does not count as a crash. r may be nil.
func (r *Record) Leave() {
	if r == nil || r.ownFile == nil {
		return
	}
	_ = r.ownFile.Truncate(0) // so that a reader that already has the file open does not see a crash
	r.ownFile.Close()
	_ = os.Remove(r.ownFile.Name())
	r.ownFile = nil
}

// Add reports a crash that was noticed in another way. It does nothing if the crashed process has a file.
func (r *Record) Add(c Crash) {
	hasFile := slices.ContainsFunc(r.paths(), func(path string) bool {
		matches, _ := filepath.Match(filePattern(c.PID), filepath.Base(path)) // the pattern is valid
		return matches
	})
	if hasFile {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.added = append(r.added, c)
}

// Watch looks for crashes until ctx ends.
func (r *Record) Watch(ctx context.Context) {
	for r.dir != "" {
		if !sleep.For(ctx, scanInterval) {
			return
		}
		r.scan(time.Now())
	}
}

// Recent returns the crashes of the last Period, the latest first. It reads no file, and r may be nil.
func (r *Record) Recent(now time.Time) []Crash {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.DeleteFunc(slices.Concat(r.found, r.added), func(c Crash) bool { return now.Sub(c.Noticed) > period })
	slices.SortStableFunc(all, latestFirst)
	return all
}

func latestFirst(a, b Crash) int { return b.Noticed.Compare(a.Noticed) }

// scan reads the crashes in the directory, and removes those that are no longer reported.
func (r *Record) scan(now time.Time) {
	type crashFile struct {
		Crash
		path string
	}
	var traces []crashFile
	for _, path := range r.paths() {
		c, isNew := detectCrash(path, now)
		if isNew {
			r.log.Error("a process of this node has crashed or was killed", "pid", c.PID, "version", c.Version)
		}
		if !c.Noticed.IsZero() {
			traces = append(traces, crashFile{c, path})
		}
	}
	slices.SortStableFunc(traces, func(a, b crashFile) int { return latestFirst(a.Crash, b.Crash) })
	var found []Crash
	for _, t := range traces {
		if len(found) < maxCrashes && now.Sub(t.Noticed) <= period {
			found = append(found, t.Crash)
		} else {
			_ = os.Remove(t.path)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.found = found
}

func (r *Record) paths() (all []string) {
	entries, _ := os.ReadDir(r.dir) // Enter has logged an unusable directory
	for _, e := range entries {
		all = append(all, filepath.Join(r.dir, e.Name()))
	}
	return all
}

// detectCrash reads a process's file. c.Noticed is zero unless the process has crashed. isNew is true only for the
// first caller that detects the crash.
func detectCrash(path string, now time.Time) (c Crash, isNew bool) {
	f, err := os.OpenFile(path, os.O_RDWR|filelock.NoFollow, 0)
	if err != nil {
		return Crash{}, false
	}
	defer f.Close()
	c, ok := read(f)
	if !ok || !c.Noticed.IsZero() || filelock.Try(f) != nil {
		return c, false
	}
	if c, ok = read(f); !ok || !c.Noticed.IsZero() { // read again: the file may have changed before the lock was acquired
		return c, false
	}
	c.Noticed = now.UTC()
	if write(f, c) != nil { // the next scan tries again
		return Crash{}, false
	}
	return c, true
}

func read(f *os.File) (c Crash, ok bool) {
	if json.NewDecoder(io.NewSectionReader(f, 0, maxFileBytes)).Decode(&c) != nil {
		return Crash{}, false
	}
	return c, true
}

func write(f *os.File, c Crash) error {
	b, err := json.Marshal(c)
	if err == nil {
		_, err = f.WriteAt(append(b, '\n'), 0)
	}
	return err
}
