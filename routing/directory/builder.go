package directory

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"sluice.internal/sluice.git/configs"
)

// maxReparsed is how many rows may differ from Mapping.base, the rows that successive mappings share, before a
// mapping gets a new base. Every read parses the differing rows again.
const maxReparsed = 2048

// builder validates rows and collects them in a Mapping. The result depends only on the source: an
// earlier mapping merely saves the parsing of rows whose text is unchanged.
type builder struct {
	m    *Mapping
	ids  map[string]int32 // index into m.buckets, by folded id
	unit string           // "line" or "row", for error messages

	seen     bitset // rows of m.base whose name has occurred
	expected int    // the row of m.base that comes next if the source is unchanged
	order    []span // all rows, in the order of the source
}

// position is where a row is in the source.
type position struct {
	line int
	text textHash
}

// span is a series of rows that come from consecutive lines.
type span struct {
	in                 *rows
	first, count, line int
}

func newBuilder(bucketIDs []string, unit string) *builder {
	b := &builder{unit: unit, ids: map[string]int32{}, m: &Mapping{
		base: &rows{}, extra: &rows{}, buckets: append([]string{""}, bucketIDs...), counts: make([]int, len(bucketIDs)+1),
	}}
	for i, id := range bucketIDs {
		b.ids[configs.FoldName(id)] = int32(i + 1)
	}
	return b
}

// reuse lets the new mapping share the rows of an earlier one, which may be nil. format must
// describe everything that decides how a row's text is parsed. Call it before the first row.
func (b *builder) reuse(earlier *Mapping, format string) {
	b.m.format = fmt.Sprintf("%s %q", format, b.m.buckets)
	if earlier != nil && earlier.format == b.m.format {
		size := len(earlier.base.list)
		b.m.base = earlier.base
		b.m.kept = newBitset(size)
		b.seen = newBitset(size)
	}
}

func (b *builder) isBucket(id string) bool { return b.ids[configs.FoldName(id)] != 0 }

// addUnchanged adds a row without parsing it, if its text equals that of the base's row b.expected. If it returns
// false, the caller must parse the row.
func (b *builder) addUnchanged(at position) bool {
	m, i := b.m, b.expected
	if i == len(m.base.list) || m.base.list[i].text != at.text || b.seen.has(i) || m.size == maxEntries {
		return false
	}
	b.expected++
	b.seen.add(i)
	m.kept.add(i)
	b.record(m.base, i, at.line)
	return true
}

// addUnchangedLines is like addUnchanged for the lines at the start of text. line is the number of the first. It
// returns how many lines it has added, and their size in bytes. A reread spends most of its time here.
func (b *builder) addUnchangedLines(text []byte, line int) (count, size int) {
	m, first := b.m, b.expected
	expected := m.base.list[first:min(len(m.base.list), first+maxEntries-m.size)]
	for _, r := range expected {
		rest := text[size:]
		length := bytes.IndexByte(rest, '\n')
		if length <= 0 || b.seen.has(first+count) {
			break
		}
		end := length
		if rest[end-1] == '\r' {
			end--
		}
		if hashLine(rest[:end]) != r.text {
			break
		}
		b.seen.add(first + count)
		m.kept.add(first + count)
		m.counts[r.bucket]++
		count++
		size += length + 1
	}
	if count > 0 {
		b.expected += count
		m.size += count
		b.order = append(b.order, span{m.base, first, count, line})
	}
	return count, size
}

// add adds a parsed row. An empty bucket leaves the name unassigned.
func (b *builder) add(at position, name, bucket string) error {
	m, key := b.m, configs.FoldName(name)
	id, known := b.ids[configs.FoldName(bucket)]
	in, first := m.find(key)
	switch {
	case !known && bucket != "":
		return b.errorf(at.line, "unknown bucket %.70q for %.130q: it must be an id in buckets", bucket, name)
	case key == "":
		return b.errorf(at.line, "the name is empty")
	case utf8.RuneCountInString(name) > maxNameLength:
		return b.errorf(at.line, "the name %.30q... is longer than %d characters", name, maxNameLength)
	case !isASCIIWord(name) && strings.ContainsFunc(name, isInvalidInName):
		return b.errorf(at.line, "the name %+q contains a control character or a damaged character", name)
	case in != nil && in.list[first].bucket != id:
		return b.errorf(at.line, "%q is mapped to bucket %q, but %s %d maps it to %q", name, bucket, b.unit, b.lineOf(in, first), m.buckets[in.list[first].bucket])
	case in != nil:
		return nil
	case m.size == maxEntries:
		return b.errorf(at.line, "too many names: the limit is %d", maxEntries)
	}
	m.parsed++
	if i := m.base.find(key); i >= 0 {
		b.expected = i
		if at.text != 0 && b.addUnchanged(at) {
			return nil
		}
		b.expected++
		b.seen.add(i)
	}
	m.extra.add(key, id, at.text)
	b.record(m.extra, len(m.extra.list)-1, at.line)
	return nil
}

func (b *builder) record(in *rows, i, line int) {
	b.m.size++
	b.m.counts[in.list[i].bucket]++
	if n := len(b.order); n > 0 {
		if s := &b.order[n-1]; s.in == in && s.first+s.count == i && s.line+s.count == line {
			s.count++
			return
		}
	}
	b.order = append(b.order, span{in, i, 1, line})
}

func (b *builder) lineOf(in *rows, i int) int {
	for _, s := range b.order {
		if s.in == in && s.first <= i && i < s.first+s.count {
			return s.line + i - s.first
		}
	}
	return 0
}

func isInvalidInName(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }

func (b *builder) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s %d: %s", b.unit, line, fmt.Sprintf(format, args...))
}

func (b *builder) finish() (*Mapping, error) {
	m := b.m
	unassigned := m.counts[0]
	if m.size == unassigned {
		return nil, errEmpty
	}
	if unused := len(m.base.list) + len(m.extra.list) - m.size; m.parsed > min(maxReparsed, m.size/8) || unused > m.size/8 {
		m.base = b.merge()
		m.kept = fullBitset(m.size)
		m.extra = &rows{}
	}
	if unassigned > 0 {
		m.Warnings = append(m.Warnings, fmt.Sprintf("names without a bucket, whose logins are refused: %d", unassigned))
	}
	m.Warnings = append(m.Warnings, m.suspectWarnings()...)
	return m, nil
}

// merge returns all rows in the order of the source.
func (b *builder) merge() *rows {
	m := b.m
	if len(m.extra.list) == m.size {
		return m.extra
	}
	all := &rows{list: make([]row, 0, m.size)}
	all.names.Grow(m.base.names.Len() + m.extra.names.Len())
	all.reserve(m.size)
	for _, s := range b.order {
		for i := s.first; i < s.first+s.count; i++ {
			all.add(s.in.name(i), s.in.list[i].bucket, s.in.list[i].text)
		}
	}
	return all
}
