package directory

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sleep"
)

const (
	maxFileSize = configs.MaxDirectoryFileSize
	// settleTime is how long a file must be unchanged to count as completely written.
	settleTime = 500 * time.Millisecond
)

var (
	errChanging   = errors.New("the file is still being written: write a temporary file and rename it")
	errNotRegular = errors.New("not a regular file")
)

func readFile(ctx context.Context, path string, key configs.DirectoryKey, bucketIDs []string, earlier *Mapping) (*Mapping, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, errNotRegular
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller adds the file name
	}
	defer f.Close()
	before, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if before.Size() > maxFileSize {
		return nil, fmt.Errorf("too large: the limit is %d MiB", maxFileSize>>20)
	}
	if !waitUntilSettled(ctx, before) {
		return nil, ctx.Err()
	}
	m, parseErr := parseIfChanged(f, before.Size(), key, bucketIDs, earlier)
	after, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !sameVersion(before, after):
		return nil, errChanging
	}
	return m, parseErr
}

// fileContent identifies the bytes of a file. Its modification time would not, because some
// deployment tools preserve or fix that.
type fileContent struct {
	size int64
	hash uint64
}

func parseIfChanged(f io.ReaderAt, size int64, key configs.DirectoryKey, bucketIDs []string, earlier *Mapping) (*Mapping, error) {
	var h maphash.Hash
	h.SetSeed(seed)
	if earlier != nil && earlier.file.size == size && slices.Equal(earlier.buckets[1:], bucketIDs) {
		if _, err := io.Copy(&h, io.NewSectionReader(f, 0, size)); err != nil {
			return nil, err
		}
		if h.Sum64() == earlier.file.hash {
			same := *earlier
			same.parsed = 0
			return &same, nil
		}
		h.Reset()
	}
	m, err := parseCSV(io.TeeReader(io.NewSectionReader(f, 0, size), &h), key, bucketIDs, earlier)
	if err == nil {
		m.file = fileContent{size, h.Sum64()}
	}
	return m, err
}

// waitUntilSettled waits until the file's modification time is at least settleTime in the past. It returns false if ctx
// ends first.
func waitUntilSettled(ctx context.Context, file os.FileInfo) bool {
	return sleep.For(ctx, min(settleTime, settleTime-time.Since(file.ModTime())))
}

// sameVersion reports whether a file is unchanged. nil stands for one that does not exist.
func sameVersion(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// Outdated reports whether the directory's source may have changed since it was last read. For a
// database query it always returns true. If a file has changed, Outdated blocks until the file seems
// to be completely written.
func (s *State) Outdated(ctx context.Context, d configs.Directory) bool {
	if s == nil || d.File == "" {
		return s != nil
	}
	now, err := os.Stat(d.File)
	return !sameVersion(s.file, now) && (err != nil || waitUntilSettled(ctx, now))
}
