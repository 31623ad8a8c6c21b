package directory

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/atomicfile"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
	"sluice.internal/sluice.git/internal/platform/statedir"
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
	savedSummary
	Buckets []string `json:"buckets"`
}

// savedSummary is the start of the header. It is padded to summarySize, so that it can be rewritten
// in place, within one disk sector.
type savedSummary struct {
	Version  int       `json:"version"`
	Source   string    `json:"source"`
	Read     time.Time `json:"read"`
	Entries  int       `json:"entries"`
	Missing  int       `json:"missing,omitempty"`
	Checksum uint32    `json:"checksum"`
}

const summarySize, maxHeaderSize = 256, 16 << 20

func (s savedSummary) encode() ([]byte, error) {
	b, err := json.Marshal(s)
	return fmt.Appendf(nil, "%-*s", summarySize, bytes.TrimSuffix(b, []byte("}"))), err
}

var (
	errDamaged  = errors.New("the file is damaged")
	errReplaced = errors.New("another process has replaced the file") // such as the other process of an upgrade
)

func savedFile(c *configs.Config, source string) statedir.File {
	return statedir.Shared(c, "-"+source[:16]+".directory")
}

// savedPath returns the saved copy to read.
func savedPath(c *configs.Config, source string) string { return savedFile(c, source).Newest() }

// checksum does not depend on the order of the entries.
func checksum(entries iter.Seq2[string, string]) (sum uint32) {
	var line []byte
	for name, bucket := range entries {
		line = append(append(append(line[:0], bucket...), '\t'), name...)
		sum += crc32.ChecksumIEEE(line)
	}
	return sum
}

func (m *Mapping) summary(source string, read time.Time) savedSummary {
	return savedCopy{}.summaryOf(m, source, read)
}

// checksumOf returns the checksum of m. It visits only the entries in which m and the saved copy may differ.
func (c savedCopy) checksumOf(m *Mapping) uint32 {
	if c.mapping == nil || c.mapping.base != m.base {
		return checksum(m.All)
	}
	return c.summary.Checksum + checksum(m.Unshared(c.mapping)) - checksum(c.mapping.Unshared(m))
}

func (c savedCopy) summaryOf(m *Mapping, source string, read time.Time) savedSummary {
	s := savedSummary{savedVersion, source, read, m.Len(), m.Missing(), c.checksumOf(m)}
	if s.Missing > 0 {
		s.Version = savedVersionMissing
	}
	return s
}

func appendRow(b []byte, name string, bucket int32) []byte {
	b = append(strconv.AppendInt(b, int64(bucket), 10), '\t')
	return append(append(b, name...), '\n')
}

func (m *Mapping) encode(to io.Writer, s savedSummary) error {
	summary, summaryErr := s.encode()
	buckets, bucketsErr := json.Marshal(m.buckets[1:])
	w := bufio.NewWriter(to) // Flush returns any error
	fmt.Fprintf(w, "%s,\"buckets\":%s}\n", summary, buckets)
	const blockSize = 64 << 10
	block := make([]byte, 0, 2*blockSize)
	for name, bucket := range m.unsharedRows(nil) {
		block = appendRow(block, name, bucket)
		if len(block) >= blockSize {
			_, _ = w.Write(block)
			block = block[:0]
		}
	}
	_, _ = w.Write(block)
	for name, bucket := range m.missing {
		fmt.Fprintf(w, "%s\t%s\n", bucket, name)
	}
	return errors.Join(summaryErr, bucketsErr, w.Flush())
}

// savedCopy is what this process has last saved. The zero value means that it has saved nothing.
type savedCopy struct {
	mapping *Mapping
	summary savedSummary
	file    os.FileInfo
}

// update saves m. If m only adds names to the previous copy, it appends them.
func (c savedCopy) update(path, source string, m *Mapping, read time.Time) (savedCopy, error) {
	if old := c.mapping; old != nil && old.base == m.base && old.Missing()+m.Missing() == 0 && m.changesFrom(old) == (Changes{Added: m.Len() - old.Len()}) {
		if next, err := c.extend(path, m, read); err == nil {
			return next, nil
		}
	}
	summary := c.summaryOf(m, source, read)
	file, err := atomicfile.Replace(path, func(w io.Writer) error { return m.encode(w, summary) })
	if err != nil {
		return savedCopy{}, err
	}
	return savedCopy{m, summary, file}, nil
}

// extend appends the names that are new in m, and then counts them in the header. Readers ignore
// lines that the header does not count, so the file is valid at every moment.
func (c savedCopy) extend(path string, m *Mapping, read time.Time) (savedCopy, error) {
	if now, err := os.Lstat(path); err != nil || !sameVersion(c.file, now) {
		return c, errReplaced
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return c, err
	}
	defer f.Close()
	if now, err := f.Stat(); err != nil || !sameVersion(c.file, now) {
		return c, errReplaced
	}
	var lines []byte
	for name, bucket := range m.unsharedRows(c.mapping) {
		if in, _ := c.mapping.find(name); in == nil {
			lines = appendRow(lines, name, bucket)
		}
	}
	c.summary.Checksum = c.checksumOf(m)
	c.mapping = m
	c.summary.Entries = m.Len()
	c.summary.Read = read
	summary, err := c.summary.encode()
	if err != nil {
		return c, err
	}
	if err := writeDurably(f, lines, c.file.Size()); err != nil {
		return c, err
	}
	if err := writeDurably(f, summary, 0); err != nil {
		return c, err
	}
	c.file, err = f.Stat()
	return c, err
}

func writeDurably(f *os.File, b []byte, offset int64) error {
	if _, err := f.WriteAt(b, offset); err != nil {
		return err
	}
	return f.Sync()
}

// loadSaved returns the saved copy of a mapping, and the time when it was read from the source.
// Unless anyOwner is set, the copy must belong to this user: it may be in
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
	lines.Buffer(nil, maxHeaderSize)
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
	expected := min(max(h.Entries, 0), maxEntries)
	b.m.extra.list = make([]row, 0, expected)
	b.m.extra.reserve(expected)
	for line := 2; b.m.Len() < h.Entries && lines.Scan(); line++ {
		number, name, _ := strings.Cut(lines.Text(), "\t")
		i, err := strconv.Atoi(number)
		if err != nil || i < 0 || i > len(h.Buckets) || b.add(position{line: line}, name, b.m.buckets[i]) != nil {
			return nil, time.Time{}, errDamaged
		}
	}
	b.m.missing = map[string]string{}
	for b.m.Missing() < min(h.Missing, maxEntries) && lines.Scan() {
		bucket, name, _ := strings.Cut(lines.Text(), "\t")
		b.m.missing[name] = bucket
	}
	if lines.Err() != nil || b.m.Len() != h.Entries || b.m.Missing() != h.Missing || checksum(b.m.All) != h.Checksum {
		return nil, time.Time{}, errDamaged
	}
	m, err := b.finish()
	return m, h.Read, err
}
