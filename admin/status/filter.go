package status

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// Filter selects the rows, or clients, that meet all of its terms.
type Filter []Term

// Term is one comparison of a Filter. As in routes and pauses, names are compared without regard to case and trailing spaces.
type Term struct {
	Key   string `json:"key"` // one of FilterKeys
	Value string `json:"value"`
}

// FilterKeys are the keys that a Term can compare. Each is the name of a column.
var FilterKeys = []string{"database", "user", "app", "host", "address", "spid", "client", "bucket", "node"}

// NewTerm checks a comparison and returns it in its normal form.
func NewTerm(key, value string) (Term, error) {
	switch key = strings.ToLower(key); key {
	case "application":
		key = "app"
	case "bucket", "node": // commands also look these up
		value = strings.TrimRight(value, " ")
	case "spid", "client":
		n, err := strconv.ParseUint(value, 10, 63)
		if err != nil || n == 0 {
			return Term{}, fmt.Errorf("%s must be a positive number, not %q", key, value)
		}
		value = strconv.FormatUint(n, 10)
	case "address":
		if _, _, ok := parseAddress(value); !ok {
			return Term{}, fmt.Errorf("address must be an IP address, an address with a port, or a network such as '10.1.0.0/16', not %q", value)
		}
	}
	if !slices.Contains(FilterKeys, key) {
		return Term{}, fmt.Errorf("cannot filter by %s; use %s", key, strings.Join(FilterKeys, ", "))
	}
	return Term{key, value}, nil
}

// Value returns the value that the filter requires for key.
func (f Filter) Value(key string) (value string, ok bool) {
	for _, t := range f {
		if t.Key == key {
			return t.Value, true
		}
	}
	return "", false
}

// Without returns the filter without its terms for key.
func (f Filter) Without(key string) Filter {
	return slices.DeleteFunc(slices.Clone(f), func(t Term) bool { return t.Key == key })
}

// Clause returns the filter as the WHERE clause of a command, with a leading space. It is "" for an empty filter.
func (f Filter) Clause() (text string) {
	joint := " WHERE "
	for _, t := range f {
		text += joint + t.Key + " = " + sqlquote.String(t.Value)
		joint = " AND "
	}
	return text
}

// parseAddress reads an address, an address with a port, or a network. Port 0 means any.
func parseAddress(s string) (network netip.Prefix, port uint16, ok bool) {
	if p, err := netip.ParsePrefix(s); err == nil {
		return p, 0, true
	}
	ap, err := netip.ParseAddrPort(s)
	a := ap.Addr()
	if err != nil {
		a, err = netip.ParseAddr(s)
	}
	a = a.Unmap().WithZone("")
	return netip.PrefixFrom(a, a.BitLen()), ap.Port(), err == nil
}

func (t Term) matches(value string) bool {
	if t.Key != "address" {
		want := configs.FoldName(t.Value)
		return configs.FoldName(value) == want || configs.FoldName(Printable(value)) == want // also match the escaped form that lists show
	}
	network, port, _ := parseAddress(t.Value)
	host, from, ok := parseAddress(value)
	return ok && network.Contains(host.Addr()) && (port == 0 || port == from)
}

// MatchesClient reports whether a client meets all terms.
func (f Filter) MatchesClient(c session.Info) bool {
	for _, t := range f {
		var value string
		switch t.Key {
		case "database":
			value = c.Database
		case "user":
			value = c.User
			if c.UserAlias != "" && t.matches(c.UserAlias) {
				continue
			}
		case "app":
			value = c.App
		case "host":
			value = c.Host
		case "address":
			value = c.Client
		case "bucket":
			value = c.Bucket
		case "spid":
			value = strconv.Itoa(int(c.BackendPID))
			if c.SPIDAlias != 0 && t.matches(strconv.Itoa(int(c.SPIDAlias))) {
				continue
			}
		case "client":
			value = strconv.FormatUint(uint64(c.ID), 10)
		default:
			return false
		}
		if !t.matches(value) {
			return false
		}
	}
	return true
}

// filterColumn returns the column that a key compares, -1 if there is none.
func (t *Table) filterColumn(key string) int {
	if key == "database" && t.column("name") == 0 { // SHOW DATABASES has PgBouncer's column names
		return 0
	}
	return t.column(key)
}

// keep removes the rows that do not meet f.
func (t *Table) keep(f Filter) {
	for _, term := range f {
		at, alias := t.filterColumn(term.Key), -1
		if term.Key == "spid" {
			alias = t.column("spid_alias")
		}
		matches := func(r []any, at int) bool { return at >= 0 && r[at] != nil && term.matches(Text(r[at])) }
		t.Rows = slices.DeleteFunc(t.Rows, func(r []any) bool { return !matches(r, at) && !matches(r, alias) })
	}
}

// Truncate keeps the first n rows, and adds the others to LeftOut.
func (t *Table) Truncate(n int) {
	if len(t.Rows) > n {
		t.LeftOut += len(t.Rows) - n
		t.Rows = t.Rows[:n]
	}
}
