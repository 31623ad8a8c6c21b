package logfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	stampLayout = "20060102T150405.000Z"
	// rotationRetryDelay is the pause after a failed rotation, because each attempt may copy the whole file.
	rotationRetryDelay = 10 * time.Second
)

// file is a log file with its rotated copies (parts). After any failure, the next write opens it again.
type file struct {
	path            string
	maxSize         int64
	maxRotatedFiles int
	rename          func(from, to string) error

	f         *os.File // nil if closed
	size      int64
	rotatedAt time.Time // time of the last attempt to rotate
	rotateErr error
}

func newFile(path string, maxSize int64, keep int) file {
	return file{path: path, maxSize: maxSize, maxRotatedFiles: keep, rename: os.Rename}
}

// write appends p. If the file cannot be rotated, it may grow to twice its size
// limit.
func (l *file) write(p []byte) (int, error) {
	if err := l.open(); err != nil {
		return 0, err
	}
	if l.size >= l.maxSize && (l.rotateErr == nil || time.Since(l.rotatedAt) >= rotationRetryDelay) {
		l.close()
		l.rotatedAt = time.Now()
		l.rotateErr = l.rotate()
		if err := l.open(); err != nil {
			return 0, err
		}
	}
	if l.size >= 2*l.maxSize && l.rotateErr != nil {
		l.close() // someone may truncate the file before the next write
		return 0, l.rotateErr
	}
	n, err := l.f.Write(p)
	l.size += int64(n)
	if err != nil {
		l.close()
	}
	return n, err
}

func (l *file) open() error {
	if l.f != nil {
		return nil
	}
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return err
	}
	l.f, l.size = f, info.Size()
	return nil
}

func (l *file) close() {
	if l.f != nil {
		l.f.Close()
		l.f = nil
	}
}

// rotate moves the content of the closed file to a new rotated copy, and removes the
// oldest copies.
func (l *file) rotate() error {
	dir, extension := filepath.Dir(l.path), filepath.Ext(l.path)
	prefix := strings.TrimSuffix(filepath.Base(l.path), extension) + "-"
	entries, err := os.ReadDir(dir) // sorted, so the oldest is first
	if err != nil {
		return err
	}
	var parts []string
	at := l.rotatedAt.UTC().Truncate(time.Millisecond)
	for _, e := range entries {
		stamp, isPart := strings.CutPrefix(strings.TrimSuffix(e.Name(), extension), prefix)
		if t, err := time.Parse(stampLayout, stamp); isPart && err == nil {
			parts = append(parts, filepath.Join(dir, e.Name()))
			if !at.After(t) { // the clock was set back
				at = t.Add(time.Millisecond)
			}
		}
	}
	part := filepath.Join(dir, prefix+at.Format(stampLayout)+extension)
	if l.rename(l.path, part) != nil {
		if err := copyAndTruncate(l.path, part); err != nil {
			return err
		}
	}
	for _, old := range parts[:max(len(parts)+1-l.maxRotatedFiles, 0)] {
		_ = os.Remove(old) // if a viewer has it open, the next rotation tries again
	}
	return nil
}

func copyAndTruncate(path, part string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Close()); err == nil {
		err = os.Truncate(path, 0)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part))
	}
	return nil
}
