package web

import (
	"context"
	"io"
	"net/http"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/refusal"
)

// maxCommand is the maximum size of the command text, in bytes.
const maxCommand = 64 << 10

// command runs console commands over HTTP, for scripts without a SQL client.
func (p *Pages) command(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(io.LimitReader(r.Body, maxCommand+1))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if len(text) > maxCommand {
		http.Error(w, "request body too large", http.StatusRequestEntityTooLarge)
		return
	}
	// A client that stops sending may still want its commands run: some tools half-close after the
	// request, and some scripts do not wait for the response.
	ctx := r.Context()
	if r.URL.Query().Get("interruptible") != "1" {
		ctx = context.WithoutCancel(ctx)
	}
	c := callerOf(r)
	a := p.Command(ctx, c.name, c.role, r.RemoteAddr, string(text))
	if a.After != nil {
		defer a.After()
	}
	if a.Outcomes != nil {
		a.Results = append(a.Results, *a.Outcomes)
	}
	code := http.StatusOK
	switch {
	case a.Err != nil && a.Err.Cause == refusal.NotAllowed:
		code = http.StatusForbidden
	case a.Err != nil:
		code = http.StatusUnprocessableEntity
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if q := r.URL.Query(); q.Get("format") == "json" && q.Has("envelope") {
		writeJSON(w, code, status.NewConsoleResponse(a))
		return
	}
	if r.URL.Query().Get("format") == "json" && a.Err == nil {
		all := make([]status.Table, len(a.Results))
		for i, t := range a.Results {
			all[i] = status.Table(t)
		}
		reportMessages(w, all...)
		writeJSON(w, code, all)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	for _, t := range a.Results {
		if len(t.Columns) > 0 {
			status.Table(t).WriteText(w)
		} else if t.Message != "" {
			_, _ = io.WriteString(w, t.Message+"\n") // the client may have disconnected
		}
	}
	if a.Err != nil {
		_, _ = io.WriteString(w, a.Err.Detail+"\n")
	}
}
