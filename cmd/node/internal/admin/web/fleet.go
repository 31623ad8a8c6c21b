package web

import (
	"encoding/json"
	"net/http"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
)

// fleet answers /debug/fleet with one line of JSON per node: its summary, or with ?search= its
// matching clients. Each line is sent as it arrives, so a silent node delays only its own line.
func (p *Pages) fleet(w http.ResponseWriter, r *http.Request) {
	var search *status.Search
	if q := r.URL.Query(); q.Has("search") {
		search = &status.Search{Text: q.Get("search"), Field: q.Get("field")}
		if err := search.Check(); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
	}
	h := w.Header()
	h.Set("Content-Type", "application/x-ndjson")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // for nginx as a reverse proxy
	c, lines, response := callerOf(r), json.NewEncoder(w), http.NewResponseController(w)
	for a := range p.AskNodes(r.Context(), c.name, c.role, search) {
		if lines.Encode(a) != nil || response.Flush() != nil {
			return // the client has disconnected
		}
	}
}
