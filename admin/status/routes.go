package status

import (
	"context"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/rules"
)

// DirectoryHealth is the state of the tenant directory in /health.
type DirectoryHealth struct {
	Source    string    `json:"source"`
	Entries   int       `json:"entries"`
	Read      time.Time `json:"read"`                 // when the current mapping was last read from its source
	Error     string    `json:"error,omitempty"`      // why the latest read failed
	SaveError string    `json:"save_error,omitempty"` // why the mapping could not be saved for the next start
	// Number of names that have disappeared from the source, but keep their last bucket.
	Missing int    `json:"missing,omitempty"`
	Warning string `json:"warning,omitempty"` // describes the missing names
}

func directoryHealth(t *routing.Table) *DirectoryHealth {
	s := t.Directory
	if s == nil {
		return nil
	}
	h := &DirectoryHealth{Source: s.Source, Entries: s.Mapping.Len(), Read: s.Read, Missing: s.Mapping.Missing(), Warning: t.MissingWarning()}
	if s.Err != nil {
		h.Error = s.Err.Error()
	}
	if s.SaveErr != nil {
		h.SaveError = s.SaveErr.Error()
	}
	return h
}

// showRoute runs SHOW ROUTE, which tells where logins for q.Name go. q.Name is a database, unless
// directory.key selects another login field. The first rows are routes with further conditions, such
// as an application name. The last row tells where all other logins go.
func showRoute(_ context.Context, n *Node, q Query) Table {
	const maxConditional = 100
	t := NewTable("key", "name", "bucket", "decided_by", "detail")
	r := n.Routing.Table()
	c, key := r.Router.Config(), configs.DirectoryByDatabase
	if r.Directory != nil {
		key = c.Directory.Key
	}
	login := routing.WithName(configs.Login{}, key, q.Name)
	d := r.Router.Route(login, r.Directory.Lookup())
	for i, route := range c.Routes {
		if d.By == rules.ByRoute && i == d.Route || len(t.Rows) == maxConditional {
			break
		}
		// Test whether any login with this name could match the route. A pattern matches its own text,
		// so the route's patterns serve as the login's other fields.
		other := configs.Login{Database: route.Database, User: route.User, ServerName: route.ServerName, AppName: route.AppName, ReadOnly: route.ReadOnly != nil && *route.ReadOnly}
		if route.Bucket != "" && route.Matches(routing.WithName(other, key, q.Name)) {
			t.Add(string(key), q.Name, route.Bucket, string(rules.ByRoute), fmt.Sprintf("routes[%d], only if%s", i, conditions(route)))
		}
	}
	detail := explainRoute(r, d, q.Name)
	if why := n.Sessions.HoldOf(session.Client{Database: login.Database, User: login.User}); why != "" {
		detail += "; requests wait: " + why
	}
	t.Add(string(key), q.Name, nullIfZero(d.Bucket), string(d.By), detail)
	return t
}

// showRemovals lists the names that have disappeared from the directory or a database list, but keep their last bucket.
func showRemovals(_ context.Context, n *Node, q Query) Table {
	t := NewTable("name", "bucket", "after_confirmation")
	for r := range n.Routing.Table().Removals {
		if q.Bucket == "" || strings.EqualFold(r.Bucket, q.Bucket) {
			t.Add(r.Name, r.Bucket, strings.Join(r.Fallbacks, ", "))
		}
	}
	if len(q.Where) == 0 {
		t.Truncate(q.Rows)
	}
	return t
}

func conditions(r configs.Route) (text string) {
	for _, c := range [][2]string{{"database", r.Database}, {"user", r.User}, {"server_name", r.ServerName}, {"app_name", r.AppName}} {
		if c[1] != "" {
			text += fmt.Sprintf(" %s=%q", c[0], c[1])
		}
	}
	if r.ReadOnly != nil {
		text += fmt.Sprintf(" read_only=%t", *r.ReadOnly)
	}
	return text
}

func explainRoute(r *routing.Table, d rules.Decision, name string) string {
	switch d.By {
	case rules.ByRoute:
		return fmt.Sprintf("routes[%d]%s", d.Route, conditions(r.Router.Config().Routes[d.Route]))
	case rules.ByDirectory:
		text := r.Directory.Source + ", read " + r.Directory.Read.UTC().Format(time.RFC3339)
		if id, _ := r.Directory.Mapping.Lookup(name); id == "" {
			text += "; refused: the name has no bucket"
		} else if d.Bucket == "" {
			text += "; refused: bucket " + id + " is not configured"
		}
		if r.Directory.Mapping.IsMissing(name) {
			text += "; the source no longer has the name, see SHOW REMOVALS"
		}
		if r.Directory.Err != nil {
			text += "; the latest read failed, see SHOW HEALTH"
		}
		return text
	case rules.ByDatabaseList:
		if r.Keeps(name) {
			return "no bucket lists the database any longer, see SHOW REMOVALS"
		}
		return "the bucket lists the database"
	case rules.ByServerName:
		return "the server name is the bucket's id"
	case rules.ByNothing:
		return "refused: nothing matches, and there is no default_bucket"
	}
	return "nothing else matches"
}
