package web

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"sluice.internal/sluice.git/admin/report"
)

// report serves /debug/report with the readiness report of all nodes, or with ?scope=node of this one.
// ?bucket= selects one bucket, and ?format= is json or text. DELETE first discards the observations.
func (p *Pages) report(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if !slices.Contains([]string{"", "json", "text"}, q.Get("format")) || !slices.Contains([]string{"", "fleet", "node"}, q.Get("scope")) {
		http.Error(w, "format must be json or text, and scope must be fleet or node", http.StatusBadRequest)
		return
	}
	query := report.Query{Bucket: q.Get("bucket"), Local: q.Get("scope") == "node", Reset: r.Method == http.MethodDelete}
	c := callerOf(r)
	result := p.Report(r.Context(), c.name, c.role, query)
	if query.Bucket != "" && len(result.Buckets) == 0 {
		http.Error(w, fmt.Sprintf("unknown bucket %q", query.Bucket), http.StatusBadRequest)
		return
	}
	if query.Reset {
		p.Log.Info("readiness report reset", "user", c.name, "from", r.RemoteAddr, "bucket", query.Bucket)
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if q.Get("format") != "text" {
		writeJSON(w, http.StatusOK, result)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	width, _ := strconv.Atoi(q.Get("width"))    // 0 if the caller has no terminal
	_, _ = fmt.Fprint(w, result.TextFor(width)) // the client may have disconnected
}
