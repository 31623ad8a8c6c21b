package directory

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/platform/fileaccess"
	"sluice.internal/sluice.git/configs"
)

// The saved copy of a mapping is a line of JSON (savedHeader), then one line per name: the
// position of its bucket in the header, a tab, and the folded name. Version 2 adds a line for each
// missing name: the id of its last bucket, a tab, and the folded name. A mapping without missing
// names is saved as version 1, so that a rollback can use it.
const (
	savedVersion        = 1
	savedVersionMissing = 2
)

type savedHeader struct {
	Version  int       `json:"version"`
	Source   string    `json:"source"`
	Read     time.Time `json:"read"`
	Buckets  []string  `json:"buckets"`
	Entries  int       `json:"entries"`
	Missing  int       `json:"missing,omitempty"`
	Checksum uint32    `json:"checksum"`
}

var errDamaged = errors.New("the file is damaged")

func savedPath(c *configs.Config, source string) string {
	return filepath.Join(cmp.Or(c.Limits.StateDir, os.TempDir()), "sluice-"+url.PathEscape(c.Proxy.InstanceID)+"-"+source[:16]+".directory")
}

// checksum does not depend on the order of the entries.
func (m *Mapping) checksum() (sum uint32) {
	var line []byte
	for name, bucket := range m.All {
		line = append(append(append(line[:0], bucket...), '\t'), name...)
		sum += crc32.ChecksumIEEE(line)
	}
	return sum
}

func (m *Mapping) encode(to io.Writer, source string, read time.Time) error {
	w := bufio.NewWriterSize(to, 64<<10)
	h := savedHeader{savedVersion, source, read, m.buckets[1:], m.Len(), m.Missing(), m.checksum()}
	if h.Missing > 0 {
		h.Version = savedVersionMissing
	}
	err := json.NewEncoder(w).Encode(h)
	for name, e := range m.entries {
		line := append(strconv.AppendInt(w.AvailableBuffer(), int64(e.bucket), 10), '\t')
		_, _ = w.Write(append(append(line, name...), '\n')) // Flush returns the error
	}
	for name, bucket := range m.missing {
		fmt.Fprintf(w, "%s\t%s\n", bucket, name)
	}
	return errors.Join(err, w.Flush())
}

// save replaces the file at path atomically.
func save(path, source string, m *Mapping, read time.Time) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // has no effect after the rename
	if err := errors.Join(m.encode(f, source, read), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	_ = dir.Sync() // not every file system supports it
	return dir.Close()
}

// loadSaved returns the saved copy of a mapping, and the time when it was read from the source.
// Unless anyOwner is set, the copy must belong to this user: the default for limits.state_dir is
// the temporary directory, where anyone can create files.
func loadSaved(path, source string, anyOwner bool) (*Mapping, time.Time, error) {
	f, err := fileaccess.OpenTrusted(path, anyOwner)
	if err != nil {
		return nil, time.Time{}, err
	}
	defer f.Close()
	return decodeMapping(f, source)
}

func decodeMapping(r io.Reader, source string) (*Mapping, time.Time, error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 16<<20)
	var h savedHeader
	switch {
	case !lines.Scan() || json.Unmarshal(lines.Bytes(), &h) != nil:
		return nil, time.Time{}, errDamaged
	case h.Version != savedVersion && h.Version != savedVersionMissing:
		return nil, time.Time{}, fmt.Errorf("its format version is %d, and the latest known is %d", h.Version, savedVersionMissing)
	case h.Source != source:
		return nil, time.Time{}, errors.New("it is a copy of another source")
	}
	b := newBuilder(h.Buckets, "line")
	for line := 2; b.m.Len() < h.Entries && lines.Scan(); line++ {
		number, name, _ := strings.Cut(lines.Text(), "\t")
		i, err := strconv.Atoi(number)
		if err != nil || i < 0 || i > len(h.Buckets) || b.add(line, name, b.m.buckets[i]) != nil {
			return nil, time.Time{}, errDamaged
		}
	}
	b.m.missing = map[string]string{}
	for b.m.Missing() <= maxEntries && lines.Scan() {
		bucket, name, _ := strings.Cut(lines.Text(), "\t")
		b.m.missing[name] = bucket
	}
	if lines.Err() != nil || b.m.Len() != h.Entries || b.m.Missing() != h.Missing || b.m.checksum() != h.Checksum {
		return nil, time.Time{}, errDamaged
	}
	m, err := b.finish()
	return m, h.Read, err
}
