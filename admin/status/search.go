package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"sluice.internal/sluice.git/actors/session"
)

// Search finds clients for the status page. Unlike a Filter it also matches parts of names, so it
// is never used to select the targets of a command such as KILL.
type Search struct {
	Text  string `json:"text"`
	Field string `json:"field,omitempty"` // one of searchFields, or "" for all but bucket
	Rows  int    `json:"rows,omitempty"`  // results per node; 0 means searchRows
}

var searchFields = []string{"database", "user", "app", "host", "address", "spid", "client", "bucket"}

const (
	searchRows    = 50 // the usual number of results per node
	maxSearchRows = 1000
	maxSearchText = 4096
)

// SearchResult is one node's result of a Search.
type SearchResult struct {
	Clients Table `json:"clients"` // as in SHOW CLIENTS
	LeftOut int   `json:"left_out"`
}

// Check returns why the search is invalid, or nil.
func (s Search) Check() error {
	switch {
	case s.Text == "" || len(s.Text) > maxSearchText:
		return fmt.Errorf("search must have 1 to %d bytes", maxSearchText)
	case s.Rows < 0 || s.Rows > maxSearchRows:
		return fmt.Errorf("n must be a number from 1 to %d", maxSearchRows)
	case s.Field != "" && !slices.Contains(searchFields, s.Field):
		return fmt.Errorf("field must be one of %s", strings.Join(searchFields, ", "))
	case s.Field == "spid" || s.Field == "client":
		_, err := NewTerm(s.Field, s.Text)
		return err
	}
	return nil
}

func (s Search) covers(field string) bool {
	return s.Field == field || s.Field == "" && field != "bucket"
}

// typographic replaces the punctuation that phones and word processors substitute for what was typed.
var typographic = strings.NewReplacer("‘", "'", "’", "'", "ʼ", "'", "´", "'", "“", `"`, "”", `"`, "–", "-", "—", "-")

// searchForm returns s without case, accents and typographic punctuation.
func searchForm(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r > unicode.MaxASCII }) {
		return strings.ToLower(s)
	}
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, norm.NFKD.String(typographic.Replace(s)))
}

// matchers returns two predicates. The first matches a field that equals the search text, and the
// second a field that contains it. Numbers, bucket ids and complete addresses match only in full.
func (s Search) matchers() (whole, part func(session.Info) bool) {
	var filters []Filter
	for _, field := range searchFields {
		if term, err := NewTerm(field, s.Text); err == nil && s.covers(field) {
			filters = append(filters, Filter{term})
		}
	}
	text := searchForm(s.Text)
	in := func(field, value string) bool {
		return s.covers(field) && text != "" && (strings.Contains(searchForm(value), text) || strings.Contains(searchForm(Printable(value)), text))
	}
	_, _, isAddress := parseAddress(text)
	partOfAddress := !isAddress && (s.Field == "address" || strings.ContainsAny(text, ".:"))
	whole = func(c session.Info) bool {
		return slices.ContainsFunc(filters, func(f Filter) bool { return f.MatchesClient(c) })
	}
	part = func(c session.Info) bool {
		inLogin := in("database", c.Database) || in("user", c.User) || in("app", c.App) || in("host", c.Host)
		return inLogin || partOfAddress && in("address", c.Client)
	}
	return whole, part
}

// Search returns the first matching clients, with exact matches first. So a search for 57 lists
// the client with SPID 57, even if many host names contain "57".
func (n *Node) Search(ctx context.Context, s Search) SearchResult {
	whole, part := s.matchers()
	q := Query{Rows: cmp.Or(s.Rows, searchRows)}
	first, moreWhole := n.find(q, session.ByWait, whole)
	rest, moreParts := n.find(q, session.ByWait, func(c session.Info) bool { return part(c) && !whole(c) })
	all := slices.Concat(first, rest)
	shown := n.explainWaits(ctx, all[:min(len(all), q.Rows)])
	return SearchResult{clientsTable(shown), moreWhole + moreParts + len(all) - len(shown)}
}
