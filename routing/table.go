package routing

import (
	"cmp"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
	"sluice.internal/sluice.git/tds"
)

// Table is one configuration with one state of the directory. It is immutable and does no I/O.
type Table struct {
	Router    *rules.Router
	Directory *directory.State // nil if there is none

	servers   map[string]string // addresses in lower case, by bucket id
	kept      map[string]string // removed databases that keep their bucket until CONFIRM: bucket id by case-folded name
	loginWait time.Duration     // the shortest login_wait of all buckets
}

// NewTable indexes c, which must not change afterwards.
func NewTable(c *configs.Config, d *directory.State) *Table {
	t := &Table{Router: rules.NewRouter(c), Directory: d, servers: map[string]string{}}
	for _, b := range c.EffectiveBuckets() {
		t.servers[b.ID] = strings.ToLower(b.Addr())
		t.loginWait = min(cmp.Or(t.loginWait, b.LoginWait), b.LoginWait)
	}
	return t
}

func (t *Table) withDirectory(d *directory.State) *Table {
	next := *t
	next.Directory = d
	return &next
}

// Mapping returns the directory's mapping, or nil if there is no directory.
func (t *Table) Mapping() *directory.Mapping {
	if t.Directory == nil {
		return nil
	}
	return t.Directory.Mapping
}

// Destination is where a login goes, and why.
type Destination struct {
	rules.Decision
	Server string // the bucket's configured address; "": the login is refused
}

// Resolve returns the destination of a login.
func (t *Table) Resolve(l configs.Login) Destination {
	d := t.Router.Route(l, t.Directory.Lookup())
	return Destination{d, t.servers[d.Bucket]}
}

// Login returns the fields of a login that routes are matched with.
func Login(l *tds.Login7) configs.Login {
	return configs.Login{
		ServerName: session.ServerHost(l.ServerName), Database: l.Database, User: l.UserName, UserAlias: l.UserAlias, AppName: l.AppName, ReadOnly: l.ReadOnly(),
	}
}

// WithName returns a copy of l in which the field that key selects is set to name.
func WithName(l configs.Login, key configs.DirectoryKey, name string) configs.Login {
	switch key {
	case configs.DirectoryByUser:
		l.User = name
	case configs.DirectoryByServerName:
		l.ServerName = name
	default:
		l.Database = name
	}
	return l
}

// directoryErr returns why the latest read of the directory failed, or nil.
func (t *Table) directoryErr() error {
	if t.Directory == nil {
		return nil
	}
	return t.Directory.Err
}
