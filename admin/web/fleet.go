package web

import (
	"cmp"
	"encoding/json"
	"net/http"

	"sluice.internal/sluice.git/admin/status"
)

// fleet serves /debug/fleet with one line of JSON per node: its summary, or with ?search= its matching
// clients. Each line is sent as it arrives, so an unresponsive node delays only its own line.
func (p *Pages) fleet(w http.ResponseWriter, r *http.Request) {
	var search *status.Search
	if q := r.URL.Query(); q.Has("search") {
		search = &status.Search{Text: q.Get("search"), Field: q.Get("field")}
		var err error
		if q.Has("n") {
			search.Rows, err = limitOf(q, 0, maxActors)
		}
		if err = cmp.Or(err, search.Check()); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}
	c, send := callerOf(r), streamJSON(w)
	for a := range p.AskNodes(r.Context(), c.name, c.role, status.PageQuery{Search: search}) {
		if !send(a) {
			return
		}
	}
}

// streamJSON returns a function that sends a line at once, and reports whether the client is still connected.
func streamJSON(w http.ResponseWriter) func(any) bool {
	h := w.Header()
	h.Set("Content-Type", "application/x-ndjson")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // disables buffering if nginx is the reverse proxy
	lines, response := json.NewEncoder(w), http.NewResponseController(w)
	return func(v any) bool { return lines.Encode(v) == nil && response.Flush() == nil }
}
