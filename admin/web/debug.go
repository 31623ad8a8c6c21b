package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/admin/status"
)

// The default and maximum length of a list of actors.
const (
	defaultActors = 50
	maxActors     = 1000
)

// inspectTimeout is the timeout for an actor's reply.
const inspectTimeout = time.Second

// actors serves /debug/actors: an overview, a list of actors (?kind=), one actor (?id=) or a
// console table (?show=). It never lists everything, because there may be 300,000 sessions.
// Browsers get a page and other callers JSON, unless ?format= overrides that.
func (p *Pages) actors(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	ctx, cancel := context.WithTimeout(r.Context(), inspectTimeout)
	defer cancel()
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	switch {
	case q.Get("id") != "":
		p.actor(ctx, w, q.Get("id"))
	case q.Get("show") != "":
		p.table(ctx, w, q)
	case q.Get("kind") != "":
		p.actorsOfKind(ctx, w, q)
	case wantsHTML(r) && q.Get("format") != "json" || q.Get("format") == "html":
		p.page(w, r)
	default:
		overview := p.Node.Overview(ctx)
		writeJSON(w, http.StatusOK, struct {
			*status.Overview
			LongestWait []int64 `json:"longest_wait_ms"`
		}{overview, overview.History.LongestWait})
	}
}

// limitOf parses the parameter ?n=, given its default and its maximum. The minimum is 1.
func limitOf(q url.Values, usual, most int) (int, error) {
	n, err := strconv.Atoi(cmp.Or(q.Get("n"), strconv.Itoa(usual)))
	if err != nil || n < 1 || n > most {
		return 0, fmt.Errorf("n must be a number from 1 to %d", most)
	}
	return n, nil
}

// filterOf reads the parameters that correspond to the console's WHERE.
func filterOf(q url.Values) (f status.Filter, err error) {
	for _, key := range []string{"database", "user", "app", "host", "address", "spid"} {
		if q.Has(key) {
			term, err := status.NewTerm(key, q.Get(key))
			if err != nil {
				return nil, err
			}
			f = append(f, term)
		}
	}
	return f, nil
}

// reportMessages puts the messages of tables into headers, since JSON and CSV have only rows.
func reportMessages(w http.ResponseWriter, tables ...status.Table) {
	for _, t := range tables {
		if t.Message != "" {
			w.Header().Add("Sluice-Message", status.Printable(t.Message))
		}
	}
}

// table responds with the same rows as the console's SHOW.
func (p *Pages) table(ctx context.Context, w http.ResponseWriter, q url.Values) {
	view, ok := p.Node.Tables[strings.ToLower(q.Get("show"))]
	if !ok {
		http.Error(w, "show must be one of "+strings.Join(slices.Sorted(maps.Keys(p.Node.Tables)), ", "), http.StatusBadRequest)
		return
	}
	limit, err := limitOf(q, status.DefaultRows, maxActors)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	client, err := strconv.ParseUint(cmp.Or(q.Get("client"), "0"), 10, 64)
	if err != nil {
		http.Error(w, "client must be a client id", http.StatusBadRequest)
		return
	}
	query := status.Query{Bucket: q.Get("bucket"), Rows: limit, Client: client, Name: q.Get("name")}
	if q.Has("n") {
		query.Limit = limit
	}
	var t status.Table
	if query.Where, err = filterOf(q); err == nil {
		t, err = p.Node.Show(ctx, view, query)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	reportMessages(w, t)
	switch q.Get("format") {
	case "", "json":
		writeJSON(w, http.StatusOK, t)
	case "text":
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		t.WriteText(w)
	case "csv":
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		if err := t.WriteCSV(w); err != nil {
			p.Log.Debug("failed to send table", "err", err)
		}
	default:
		http.Error(w, "format must be json, text or csv", http.StatusBadRequest)
	}
}

// actor responds with one actor and its state.
func (p *Pages) actor(ctx context.Context, w http.ResponseWriter, text string) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		http.Error(w, "id must be a number", http.StatusBadRequest)
		return
	}
	a, err := p.Node.Actor(ctx, actor.ID(id))
	switch {
	case errors.Is(err, status.ErrNoActor):
		http.Error(w, err.Error(), http.StatusNotFound)
	case err != nil:
		http.Error(w, "the actor did not respond: "+err.Error(), http.StatusGatewayTimeout)
	default:
		writeJSON(w, http.StatusOK, a)
	}
}

// actorsOfKind responds with the first actors of a kind in the requested order.
func (p *Pages) actorsOfKind(ctx context.Context, w http.ResponseWriter, q url.Values) {
	limit, err := limitOf(q, defaultActors, maxActors)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	found, left, err := p.Node.Actors(ctx, status.ActorQuery{
		Kind: q.Get("kind"), Bucket: q.Get("bucket"), Order: q.Get("sort"), Limit: limit, State: q.Get("state") != "",
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	writeJSON(w, http.StatusOK, struct {
		Node   string         `json:"node"`
		Time   time.Time      `json:"time"`
		Kinds  []status.Kind  `json:"kinds"`
		Actors []status.Actor `json:"actors"`
		Left   int            `json:"actors_left_out,omitempty"`
	}{p.Node.Name(), time.Now(), p.Node.Kinds(), found, left})
}

// killSession ends the session named by ?id=.
func (p *Pages) killSession(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.URL.Query().Get("id"), 10, 64)
	if err != nil {
		http.Error(w, "id must be a session id", http.StatusBadRequest)
		return
	}
	if !p.Node.Sessions.Terminate(actor.ID(id)) {
		http.Error(w, "no such session", http.StatusNotFound)
		return
	}
	p.Log.Info("session killed by an operator", "id", id, "from", r.RemoteAddr)
	w.WriteHeader(http.StatusNoContent)
}
