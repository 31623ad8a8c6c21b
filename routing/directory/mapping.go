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
//
// Successive mappings of a source share most of their rows, so that a small change costs little
// time and memory. The names in the source are the kept rows of base, and all rows of extra.
type Mapping struct {
	base, extra *rows
	kept        bitset
	size        int      // names in the source
	buckets     []string // bucket ids; the first is "", for unassigned names
	counts      []int    // names per bucket
	format      string   // how the rows were parsed; see builder.reuse
	file        fileContent
	parsed      int // rows that the read had to parse
	// missing maps each case-folded name that has disappeared from the source to its last bucket;
	// see KeepMissing.
	missing map[string]string

	// Columns says which columns of the source were read. It is "" for a saved copy.
	Columns string
	// Warnings are about input that was accepted, but may not mean what its author thinks.
	Warnings []string
}

// find returns the row of a case-folded name, or nil if the source lacks it.
func (m *Mapping) find(key string) (in *rows, i int) {
	if i = m.extra.find(key); i >= 0 {
		return m.extra, i
	}
	if i = m.base.find(key); i >= 0 && m.kept.has(i) {
		return m.base, i
	}
	return nil, 0
}

// listed returns the bucket that the source has for a case-folded name.
func (m *Mapping) listed(key string) (bucket string, found bool) {
	if in, i := m.find(key); in != nil {
		return m.buckets[in.list[i].bucket], true
	}
	return "", false
}

// Lookup returns the bucket of a name. It is "" for a name that is listed without one.
func (m *Mapping) Lookup(name string) (bucket string, found bool) {
	key := Fold(name)
	if bucket, found = m.listed(key); !found {
		bucket, found = m.missing[key]
	}
	return bucket, found
}

// unsharedRows yields the names in the source with the indexes of their buckets. It skips the rows
// that m shares with other, which may be nil.
func (m *Mapping) unsharedRows(other *Mapping) iter.Seq2[string, int32] {
	return func(yield func(string, int32) bool) {
		var shared bitset
		if other != nil && other.base == m.base {
			shared = other.kept
		}
		if !m.kept.without(shared, func(i int) bool { return yield(m.base.name(i), m.base.list[i].bucket) }) {
			return
		}
		for i, r := range m.extra.list {
			if !yield(m.extra.name(i), r.bucket) {
				return
			}
		}
	}
}

// keys yields the case-folded names in the source.
func (m *Mapping) keys(yield func(string) bool) {
	for key := range m.unsharedRows(nil) {
		if !yield(key) {
			return
		}
	}
}

// All yields the case-folded names that are in effect, with their buckets.
func (m *Mapping) All(yield func(name, bucket string) bool) { m.Unshared(nil)(yield) }

// Unshared is like All, but skips entries that m shares with other, which may be nil.
// other.Unshared(m) skips the same entries. Few remain if one mapping was read shortly after the other.
func (m *Mapping) Unshared(other *Mapping) iter.Seq2[string, string] {
	return func(yield func(name, bucket string) bool) {
		for name, bucket := range m.unsharedRows(other) {
			if !yield(name, m.buckets[bucket]) {
				return
			}
		}
		maps.All(m.missing)(yield)
	}
}

// Fold returns the form in which the directory compares a name.
func Fold(name string) string { return configs.FoldName(normalizeNFC(name)) }

// DisplayName formats a case-folded name for messages. Case folding alone leaves some letters in
// upper case.
func DisplayName(key string) string {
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

// QuoteExamples quotes the first few of the given case-folded names, for a message.
func QuoteExamples(keys iter.Seq[string]) string {
	names := firstNames(keys)
	for i, key := range names {
		names[i] = strconv.Quote(DisplayName(key))
	}
	return strings.Join(names, ", ")
}

// Sample returns the first few names in alphabetical order, with their buckets.
func (m *Mapping) Sample() string {
	names := firstNames(m.keys)
	for i, key := range names {
		bucket, _ := m.listed(key)
		names[i] = fmt.Sprintf("%q in %s", DisplayName(key), cmp.Or(bucket, "no bucket"))
	}
	return strings.Join(names, ", ")
}

// Len returns the number of names in the source.
func (m *Mapping) Len() int { return m.size }

// Count returns the number of names that are mapped to a bucket.
func (m *Mapping) Count(bucket string) int {
	for i, id := range m.buckets {
		if strings.EqualFold(id, bucket) {
			return m.counts[i]
		}
	}
	return 0
}

// Buckets yields the buckets of the names that are in effect. A bucket may be repeated.
func (m *Mapping) Buckets(yield func(string) bool) {
	for i, id := range m.buckets {
		if m.counts[i] > 0 && !yield(id) {
			return
		}
	}
	maps.Values(m.missing)(yield)
}

// ChangedIn is like All, but omits the names that have the same bucket in the next
// mapping.
func (m *Mapping) ChangedIn(next *Mapping) iter.Seq2[string, string] {
	return func(yield func(name, bucket string) bool) {
		for name, bucket := range m.Unshared(next) {
			if now, found := next.listed(name); (!found || now != bucket) && !yield(name, bucket) {
				return
			}
		}
	}
}

// Changes counts the differences between two mappings. A name that loses its bucket is removed.
type Changes struct{ Added, Moved, Removed int }

func (m *Mapping) changesFrom(old *Mapping) (c Changes) {
	kept := old.Len()
	for name, was := range old.unsharedRows(m) {
		now, found := m.listed(name)
		if !found {
			kept--
		}
		switch {
		case !found, now == "" && was != 0:
			c.Removed++
		case !strings.EqualFold(now, old.buckets[was]):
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

// normalizeNFC joins letters with their combining accents, which some programs store as separate
// characters (NFD).
func normalizeNFC(name string) string { return norm.NFC.String(name) }

// trim removes the padding of char columns, and invisible characters that come with copied text.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}
