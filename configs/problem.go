package configs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrInvalid is wrapped by every error from Load and Validate; test for it with
// errors.Is.
var ErrInvalid = errors.New("invalid configuration")

// Problem is one mistake in the configuration.
type Problem struct {
	Source string // "proxy.yaml", "SLUICE_LOG_LEVEL", "--log.level"; empty for a default
	Line   int    // line number in the file; 0 if there is none
	Key    string // "buckets[3].max_connections"; empty when the problem concerns a whole file
	Value  string // as given, secrets masked; empty when it is missing or must not be shown
	Want   string // describes a valid value
	Err    error  // the cause, where there is one
}

// String writes the problem on one line.
func (p Problem) String() string {
	var b strings.Builder
	if p.Source != "" {
		b.WriteString(origin{source: p.Source, line: p.Line}.String() + ": ")
	}
	if p.Key != "" {
		b.WriteString(p.Key)
		if p.Value != "" {
			fmt.Fprintf(&b, " = %q", p.Value)
		}
		b.WriteString(": ")
	}
	b.WriteString(p.Want)
	return b.String()
}

// Error holds every problem found, in the order of the files.
type Error struct{ Problems []Problem }

// Error lists the first 100 problems, one per line.
func (e *Error) Error() string {
	if len(e.Problems) == 1 {
		return "invalid configuration: " + e.Problems[0].String()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "invalid configuration, %d problems:", len(e.Problems))
	for _, p := range e.Problems[:min(len(e.Problems), maxShownEntries)] {
		b.WriteString("\n  " + p.String())
	}
	if more := len(e.Problems) - maxShownEntries; more > 0 {
		fmt.Fprintf(&b, "\n  and %d more", more)
	}
	return b.String()
}

// Unwrap returns ErrInvalid and the causes of the problems.
func (e *Error) Unwrap() []error {
	errs := []error{ErrInvalid}
	for _, p := range e.Problems {
		if p.Err != nil {
			errs = append(errs, p.Err)
		}
	}
	return errs
}

// problems collects problems. Only the first for a key and source is kept, because later ones for
// that key or its children are consequences of it.
type problems struct {
	list []Problem
	seen map[string]bool

	fileUnreadable bool     // a file is unreadable, and may contain the missing keys
	lenient        bool     // see Sources
	warnings       []string // problems that lenient mode tolerated
}

// problemAt returns a problem located at an origin.
func problemAt(from origin, key, want string) Problem {
	return Problem{Source: from.source, Line: from.line, Key: key, Want: want}
}

// problem returns a problem located where key is set.
func (o origins) problem(key, want string) Problem {
	from, _ := o.find(key)
	return problemAt(from, key, want)
}

func (ps *problems) add(p Problem) {
	if p.Key != "" {
		prefix := p.Source + "\x00"
		for key := strings.ToLower(p.Key); key != ""; key = parentKey(key) {
			if ps.seen[prefix+key] {
				return
			}
		}
		if ps.seen == nil {
			ps.seen = make(map[string]bool)
		}
		ps.seen[prefix+strings.ToLower(p.Key)] = true
	}
	ps.list = append(ps.list, p)
}

// warn records p as a warning if lenient, or else as an error. It reports whether p is tolerated.
func (ps *problems) warn(p Problem) bool {
	if ps.lenient {
		ps.warnings = append(ps.warnings, p.String())
		return true
	}
	ps.add(p)
	return false
}

func (ps *problems) err() error {
	if len(ps.list) == 0 {
		return nil
	}
	ps.sort()
	return &Error{Problems: ps.list}
}

// sort groups the problems by source and orders them by line. Sources stay in order of first
// appearance.
func (ps *problems) sort() {
	rank := map[string]int{}
	for _, p := range ps.list {
		if _, met := rank[p.Source]; !met {
			rank[p.Source] = len(rank)
		}
	}
	slices.SortStableFunc(ps.list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(rank[a.Source], rank[b.Source]), cmp.Compare(a.Line, b.Line))
	})
}

// ErrorAt returns an [*Error] for the place where a key of c is set.
func (c *Config) ErrorAt(key, description string) error {
	from, _ := c.origins.find(key)
	return &Error{Problems: []Problem{problemAt(from, "", description)}}
}
