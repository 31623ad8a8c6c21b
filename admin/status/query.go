package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
)

// Query selects the rows of a table.
type Query struct {
	Bucket string // empty for all buckets
	Where  Filter
	Rows   int    // row limit for lists that grow with the number of clients
	Limit  int    // if not 0, overrides Rows and applies to all lists
	Client uint64 // the client id of SHOW CLIENT; 0 for all clients
	Name   string // the argument of SHOW ROUTE
}

// DefaultRows bounds lists of clients, and MaxRows bounds Query.Limit.
const (
	DefaultRows = 200
	MaxRows     = 10_000
)

// HTTPUser is the user name of an HTTP caller who was admitted by the token or from loopback.
const HTTPUser = "by HTTP"

// Show returns the rows of a view that q selects. Its Message reports rows that were left out.
func (n *Node) Show(ctx context.Context, view View, q Query) (Table, error) {
	if q.Limit > 0 {
		q.Rows = q.Limit
	}
	q.Where = n.resolveAliases(q.Where)
	t := view(ctx, n, q)
	for _, term := range q.Where {
		if t.filterColumn(term.Key) < 0 {
			usable := slices.DeleteFunc(slices.Clone(FilterKeys), func(key string) bool { return t.filterColumn(key) < 0 })
			if len(usable) == 0 {
				return Table{}, fmt.Errorf("this list cannot be filtered by %s", term.Key)
			}
			return Table{}, fmt.Errorf("this list cannot be filtered by %s, only by %s", term.Key, strings.Join(usable, ", "))
		}
	}
	t.keep(q.Where)
	if q.Limit > 0 {
		t.Truncate(q.Limit)
	}
	t.Message = OmittedRowsMessage(t.LeftOut)
	return t, nil
}

// resolveAliases lets a filter name a Windows user as DOMAIN\user, although SHOW CLIENTS lists that
// user under another name. It returns a copy of f with the listed name, which it takes from a
// connected client. If no client has the alias, the term stays as it is.
func (n *Node) resolveAliases(f Filter) Filter {
	f = slices.Clone(f)
	for i, term := range f {
		if term.Key != "user" || !strings.Contains(term.Value, `\`) {
			continue
		}
		if found, _ := n.find(Query{Rows: 1}, session.ByAge, func(c session.Info) bool { return term.matches(c.UserAlias) }); len(found) > 0 {
			f[i].Value = found[0].User
		}
	}
	return f
}

// OmittedRowsMessage returns the message about omitted rows, or "" if there are none.
func OmittedRowsMessage(rows int) string {
	if rows == 0 {
		return ""
	}
	return fmt.Sprintf("Rows left out: %d. Narrow the list with WHERE, or raise LIMIT (at most %d).", rows, MaxRows)
}

// find returns the first q.Rows clients that match both q and the optional predicate, and the number
// of further matches.
func (n *Node) find(q Query, order session.Order, also func(session.Info) bool) (found []session.Info, more int) {
	var match func(session.Info) bool
	if len(q.Where) > 0 || also != nil {
		match = func(c session.Info) bool { return q.Where.MatchesClient(c) && (also == nil || also(c)) }
	}
	n.scanMu.Lock() // run one scan at a time, however many users are viewing
	defer n.scanMu.Unlock()
	found, all := n.Sessions.Find(q.Bucket, order, q.Rows, match)
	return found, all - len(found)
}

// needsFullScan reports whether q has a WHERE or a LIMIT. A governor's snapshot lists only a bucket's
// first waiters and leases, so such a query must search the node's sessions for the rest.
func (q Query) needsFullScan() bool { return len(q.Where) > 0 || q.Limit > 0 }
