package web

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"text/tabwriter"

	"sluice.internal/sluice.git/internal/stats/tenantstats"
)

// tenantsReport is the response of /debug/tenants.
type tenantsReport struct {
	Node string `json:"node"`
	By   string `json:"by"`
	tenantstats.Ranking
}

const (
	defaultTenants = 20
	maxTenants     = 500
)

// tenants serves /debug/tenants: this node's top tenants of the last 10 to 20 minutes. ?by= is
// wait, use or errors, ?n= limits the rows, and ?format=text returns a table.
func (p *Pages) tenants(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	by := cmp.Or(q.Get("by"), "wait")
	measure, ok := tenantstats.ParseMeasure(by)
	if !ok {
		http.Error(w, "by must be wait, use or errors", http.StatusBadRequest)
		return
	}
	limit, err := limitOf(q, defaultTenants, maxTenants)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	rep := tenantsReport{Node: p.Node.Name(), By: by, Ranking: p.Node.Tenants(measure, limit)}
	if q.Get("format") != "text" {
		writeJSON(w, http.StatusOK, rep)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "waited_s\tused_s\terrors\tbucket\tdatabase\tlogin\tapp\n")
	for _, row := range rep.Tenants {
		fmt.Fprintf(t, "%.3f\t%.3f\t%.0f\t%s\t%s\t%s\t%s\n", row.Waited, row.Used, row.Errors,
			row.Bucket, oneLine(row.Database), oneLine(row.Login), oneLine(row.App))
	}
	fmt.Fprintf(t, "all others by %s: %.3f of %.3f since %s\n", by, rep.Other, rep.Total, rep.Since.UTC().Format("15:04:05"))
	_ = t.Flush() // the client may have disconnected
}

// oneLine sanitizes a client-supplied name for a table.
func oneLine(s string) string {
	if s == "" {
		return "-"
	}
	return strings.Trim(strconv.Quote(s), `"`)
}
