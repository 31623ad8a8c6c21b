package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/internal/startupkey"
	"sluice.internal/sluice.git/observation/readiness"
)

// Step is one action of the recommended procedure. Its Text contains nothing from clients.
type Step struct {
	Text          string `json:"text"`
	Configuration string `json:"configuration,omitempty"` // YAML
}

// recommend fills in r.Steps and r.Configuration. A user may apply all the printed settings at once,
// so a bucket never gets both a new pooling mode and a lower limit. Its connected clients would stay
// in session pooling, and fill the smaller pool. A limit is printed only after the bucket has been
// measured in transaction pooling.
func (r *Report) recommend(s settings) {
	var modes, limits, pool strings.Builder
	switching := false
	for _, b := range r.Buckets {
		switch id := strconv.QuoteToASCII(b.ID); {
		case b.Status == Ready:
			fmt.Fprintf(&modes, "  - id: %s\n    pooling: transaction\n%s", id, b.protectionKeys(s))
			if b.hasFinding(readiness.ReasonUnread) && !b.HasLogin {
				modes.WriteString("    # Also set username and password_file to a login with VIEW DEFINITION.\n")
			}
			if b.ObservedRoutes {
				modes.WriteString("    # Also remove \"pooling: observe\" from the routes to this bucket.\n")
			}
		case b.Status == Switching:
			switching = true
		case b.mayShrink():
			fmt.Fprintf(&limits, "  - id: %s\n    max_connections: %d\n", id, b.RecommendedConnections)
		}
	}
	if s.willShareDatabases && !s.sharesDatabasesNow {
		pool.WriteString("  share_databases: true # more databases than connections\n")
	}

	reload := "sluice reload"
	if len(r.Nodes)+len(r.Missing) > 1 || s.partial {
		reload += " --fleet"
	}
	add := func(applies bool, text, yaml string) {
		if applies {
			r.Steps = append(r.Steps, Step{text, yaml})
		}
	}
	r.addPreparations(s)
	add(pool.Len() > 0, "Add this key on every node. Then, on one node at a time, "+startupkey.Action()+".", section("pool", pool.String()))
	add(limits.Len() > 0, "Lower these limits on every node, but keep more room if the server can afford it. Then run: "+reload, section("buckets", limits.String()))
	add(len(r.bucketsWhere((*Bucket).lacksMARSMemory)) > 0, "Some MARS requests got error 50028, as they can in any pooling mode. "+
		"Raise proxy.mars_memory on every node. Then run: "+reload, "")
	routes := section("routes", r.sessionRoutes())
	add(routes != "", "Transaction pooling would refuse some requests of these applications. On every node, put these routes before all others, "+
		"and copy the options of any route that the applications match now.", routes)
	add(modes.Len() > 0, "Add these keys to the existing entries on every node. Do not lower their limits yet. Then run: "+reload, section("buckets", modes.String()))
	switching = switching || modes.Len() > 0
	add(switching, "Restart the application instances one at a time. Connected clients keep session pooling until then. To see which remain, run: sluice console 'FLEET SHOW POOLING'", "")
	add(switching, "Let the programs work for a busy day, until they close, and run sluice report again. It then recommends the limit from measured use.", "")
	if len(r.Steps) > 0 && len(r.bucketsWhere((*Bucket).isShort)) > 0 { // without steps, it is Report.Next
		r.Steps = slices.Insert(r.Steps, 0, Step{Text: waitAdvice})
	}

	r.Configuration = routes + section("buckets", modes.String()+limits.String()) + section("pool", pool.String())
	if r.Configuration != "" {
		r.Configuration = "# Add these keys to your existing entries.\n" + r.Configuration
	}
}

// section returns a YAML key with its lines, or "" if there are none.
func section(key, lines string) string {
	if lines == "" {
		return ""
	}
	return key + ":\n" + lines
}

func (b *Bucket) hasFinding(reason string) bool { return b.formatAppsWith(reason) != "" }
