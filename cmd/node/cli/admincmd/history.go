package admincmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

const maxHistory = 500 // lines

// history is the lines that the user has entered, oldest first. It implements term.History.
type history struct {
	lines []string
	path  string // empty if the history is not saved
	err   error  // why saving failed
}

// loadHistory reads the saved history, and shortens the file if it has grown too long.
func loadHistory(path string) *history {
	h := &history{}
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.err = err
		return h
	}
	for line := range strings.SplitSeq(string(data), "\n") {
		h.Add(line)
	}
	h.path = path
	if strings.Count(string(data), "\n") > 2*maxHistory {
		h.err = os.WriteFile(path, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600)
	}
	return h
}

// Add adds a line and appends it to the file immediately, so that concurrent consoles do not
// overwrite each other's lines.
func (h *history) Add(line string) {
	if strings.TrimSpace(line) == "" || line != status.Printable(line) || h.Len() > 0 && line == h.At(0) {
		return
	}
	h.lines = append(h.lines[max(len(h.lines)+1-maxHistory, 0):], line)
	if h.path == "" {
		return
	}
	if err := appendLine(h.path, line); err != nil {
		h.path, h.err = "", err
	}
}

func (h *history) Len() int        { return len(h.lines) }
func (h *history) At(i int) string { return h.lines[len(h.lines)-1-i] }

func appendLine(path, line string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if f, err := fileaccess.Create(path, fileaccess.Owner); err == nil {
		f.Close()
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line + "\n")
	return errors.Join(err, f.Close())
}
