package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"sluice.internal/sluice.git/admin/report"
)

// report serves /debug/report with the readiness report of all nodes, or with ?scope=node of this one.
// ?bucket= selects one bucket, and ?format= is json or text. DELETE first discards the observations.
func (p *Pages) report(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	query, err := reportQuery(q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	query.Reset = r.Method == http.MethodDelete
	c := callerOf(r)
	result := p.Report(r.Context(), c.name, c.role, query)
	if query.Bucket != "" && len(result.Buckets) == 0 {
		http.Error(w, fmt.Sprintf("unknown bucket %q", query.Bucket), http.StatusBadRequest)
		return
	}
	if query.Reset {
		p.Log.Info("readiness report reset", "user", c.name, "from", r.RemoteAddr, "bucket", query.Bucket)
	}
	writeReport(w, q, result, result.TextFor)
}

func reportQuery(q url.Values) (report.Query, error) {
	if !slices.Contains([]string{"", "json", "text"}, q.Get("format")) || !slices.Contains([]string{"", "fleet", "node"}, q.Get("scope")) {
		return report.Query{}, errors.New("format must be json or text, and scope must be fleet or node")
	}
	return report.Query{Bucket: q.Get("bucket"), Local: q.Get("scope") == "node"}, nil
}

// writeReport sends result as JSON, or its text if q asks for that.
func writeReport(w http.ResponseWriter, q url.Values, result any, textFor func(width int) string) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if q.Get("format") != "text" {
		writeJSON(w, http.StatusOK, result)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	width, _ := strconv.Atoi(q.Get("width")) // 0 if the caller has no terminal
	_, _ = fmt.Fprint(w, textFor(width))     // the client may have disconnected
}
