// Package directory reads the tenant directory, which maps database, user or server names to
// buckets, from a CSV file or a catalog database. It keeps the last good mapping when the source
// fails, also across restarts. docs/tenants.md describes it for operators.
package directory

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"sluice.internal/sluice.git/configs"
)

const (
	maxEntries    = 1_000_000
	maxNameLength = 128 // characters of a name in LOGIN7 (MS-TDS 2.2.6.4)
	// smallRemoval is how many names may disappear in one read, regardless of the
	// percentage limit.
	smallRemoval = 5
)

var errEmpty = errors.New("no entries")

// Mapping is the content of a directory. It is immutable once it has been read.
type Mapping struct {
	entries map[string]entry // keyed by case-folded name
	buckets []string         // bucket ids; the first is "", for unassigned names
	counts  []int            // names per bucket
	// missing maps each case-folded name that has disappeared from the source to its last bucket;
	// see KeepMissing.
	missing map[string]string

	// Columns says which columns of the source were read. It is "" for a saved copy.
	Columns string
	// Warnings are about input that was accepted, but may not mean what its author thinks.
	Warnings []string
}

type entry struct{ bucket, line int32 }

// Lookup returns the bucket of a name. It is "" for a name that is listed without one.
func (m *Mapping) Lookup(name string) (bucket string, found bool) {
	key := keyOf(name)
	if e, found := m.entries[key]; found {
		return m.buckets[e.bucket], true
	}
	bucket, found = m.missing[key]
	return bucket, found
}

func keyOf(name string) string { return configs.FoldName(normalizeNFC(name)) }

// displayName formats a case-folded name for messages. Case folding alone leaves some letters in
// upper case.
func displayName(key string) string {
	if lower := strings.ToLower(key); configs.FoldName(lower) == key {
		return lower
	}
	return key
}

// firstNames returns the first few of the given case-folded names, in sorted order.
func firstNames(keys iter.Seq[string]) (first []string) {
	const few = 3
	for key := range keys {
		if i, _ := slices.BinarySearch(first, key); i < few {
			first = slices.Insert(first, i, key)
			first = first[:min(len(first), few)]
		}
	}
	return first
}

// quoteExamples quotes the first few of the given case-folded names, for a message.
func quoteExamples(keys iter.Seq[string]) string {
	names := firstNames(keys)
	for i, key := range names {
		names[i] = strconv.Quote(displayName(key))
	}
	return strings.Join(names, ", ")
}

// Sample returns the first few names in alphabetical order, with their buckets.
func (m *Mapping) Sample() string {
	names := firstNames(maps.Keys(m.entries))
	for i, key := range names {
		names[i] = fmt.Sprintf("%q in %s", displayName(key), cmp.Or(m.buckets[m.entries[key].bucket], "no bucket"))
	}
	return strings.Join(names, ", ")
}

// Len returns the number of names in the source.
func (m *Mapping) Len() int { return len(m.entries) }

// Count returns the number of names that are mapped to a bucket.
func (m *Mapping) Count(bucket string) int {
	for i, id := range m.buckets {
		if strings.EqualFold(id, bucket) {
			return m.counts[i]
		}
	}
	return 0
}

// ChangedIn is like All, but omits the names that have the same bucket in the next
// mapping.
func (m *Mapping) ChangedIn(next *Mapping) iter.Seq2[string, string] {
	return func(yield func(name, bucket string) bool) {
		for name, bucket := range m.All {
			if e, found := next.entries[name]; (!found || next.buckets[e.bucket] != bucket) && !yield(name, bucket) {
				return
			}
		}
	}
}

// Changes counts the differences between two mappings. A name that loses its bucket is removed.
type Changes struct{ Added, Moved, Removed int }

func (m *Mapping) changesFrom(old *Mapping) (c Changes) {
	kept := 0
	for name, was := range old.entries {
		now, found := m.entries[name]
		if found {
			kept++
		}
		switch {
		case !found, now.bucket == 0 && was.bucket != 0:
			c.Removed++
		case !strings.EqualFold(m.buckets[now.bucket], old.buckets[was.bucket]):
			c.Moved++
		}
	}
	c.Added = m.Len() - kept
	return c
}

// checkRemovals rejects a change that looks like a truncated file or a half-filled table.
func (c Changes) checkRemovals(before, maxPercent int) error {
	if c.Removed <= max(smallRemoval, before*maxPercent/100) {
		return nil
	}
	return fmt.Errorf("%d of %d names are missing, so the source may be incomplete: the limit is %d%% (directory.max_removed_percent); raise it and reload if they were removed on purpose",
		c.Removed, before, maxPercent)
}

// missingBucket returns a bucket that m uses and that is not among ids, or "".
func (m *Mapping) missingBucket(ids []string) string {
	known := newBuilder(ids, "")
	for i, id := range m.buckets {
		if m.counts[i] > 0 && id != "" && !known.isBucket(id) {
			return id
		}
	}
	return ""
}

// builder validates rows and collects them in a Mapping.
type builder struct {
	m    *Mapping
	ids  map[string]int32 // index into m.buckets, by folded id
	unit string           // "line" or "row", for error messages
}

func newBuilder(bucketIDs []string, unit string) *builder {
	b := &builder{unit: unit, ids: map[string]int32{}, m: &Mapping{
		entries: map[string]entry{}, buckets: append([]string{""}, bucketIDs...), counts: make([]int, len(bucketIDs)+1),
	}}
	for i, id := range bucketIDs {
		b.ids[configs.FoldName(id)] = int32(i + 1)
	}
	return b
}

func (b *builder) isBucket(id string) bool { return b.ids[configs.FoldName(id)] != 0 }

// add adds a row. An empty bucket leaves the name unassigned.
func (b *builder) add(line int, name, bucket string) error {
	at, known := b.ids[configs.FoldName(bucket)]
	key := configs.FoldName(name)
	first, repeated := b.m.entries[key]
	switch {
	case !known && bucket != "":
		return b.errorf(line, "unknown bucket %.70q for %.130q: it must be an id in buckets", bucket, name)
	case key == "":
		return b.errorf(line, "the name is empty")
	case utf8.RuneCountInString(name) > maxNameLength:
		return b.errorf(line, "the name %.30q... is longer than %d characters", name, maxNameLength)
	case strings.ContainsFunc(name, isInvalidInName):
		return b.errorf(line, "the name %+q contains a control character or a damaged character", name)
	case repeated && first.bucket != at:
		return b.errorf(line, "%q is mapped to bucket %q, but %s %d maps it to %q", name, bucket, b.unit, first.line, b.m.buckets[first.bucket])
	case repeated:
		return nil
	case len(b.m.entries) == maxEntries:
		return b.errorf(line, "too many names: the limit is %d", maxEntries)
	}
	b.m.entries[strings.Clone(key)] = entry{at, int32(line)} // cloned, so that key does not keep a long record in memory
	b.m.counts[at]++
	return nil
}

func isInvalidInName(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }

func (b *builder) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s %d: %s", b.unit, line, fmt.Sprintf(format, args...))
}

func (b *builder) finish() (*Mapping, error) {
	unassigned := b.m.counts[0]
	if b.m.Len() == unassigned {
		return nil, errEmpty
	}
	if unassigned > 0 {
		b.m.Warnings = append(b.m.Warnings, fmt.Sprintf("names without a bucket, whose logins are refused: %d", unassigned))
	}
	b.m.Warnings = append(b.m.Warnings, b.m.suspectWarnings()...)
	return b.m, nil
}

// normalizeNFC joins letters with their combining accents, which some programs store as separate
// characters (NFD).
func normalizeNFC(name string) string { return norm.NFC.String(name) }

// trim removes the padding of char columns, and invisible characters that come with copied text.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}
