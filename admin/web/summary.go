package web

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
)

const (
	interimAfter = 500 * time.Millisecond // how long a slow node may delay the others' figures
	responseTTL  = 30 * time.Second       // how long a node's response is kept; longer than a round of queries
)

// fleetState is a line of /debug/status.
type fleetState struct {
	fleetsummary.Snapshot
	ProblemTexts []string            `json:"problem_texts"`
	AdviceTexts  []string            `json:"advice_texts"`
	Answers      []status.NodeAnswer `json:"answers"`
	Complete     bool                `json:"complete"` // false in the interim line that is sent while a node is slow
}

// summary serves /debug/status: it queries all nodes, and sends the fleet's state as one line of JSON.
// If that takes longer than interimAfter, it sends a provisional line first. That line uses cached
// responses for the nodes that have not answered yet.
func (p *Pages) summary(w http.ResponseWriter, r *http.Request) {
	c, start, done := callerOf(r), time.Now(), make(chan struct{})
	stored, _ := p.responseCaches.LoadOrStore([2]string{c.name, c.role}, &responseCache{byProcess: map[[2]string]datedResponse{}})
	latest, _ := stored.(*responseCache)
	latest.dropBefore(start.Add(-responseTTL))
	go func() {
		defer close(done)
		for a := range p.AskNodes(r.Context(), c.name, c.role, nil) {
			if r.Context().Err() != nil {
				return // the viewer has disconnected; do not record that as a node failure
			}
			latest.put(a, start)
		}
		latest.dropBefore(start) // forget processes that have left the fleet
	}()
	send := streamJSON(w)
	select {
	case <-done:
	case <-time.After(interimAfter):
		send(latest.state(p.Node.Name(), false))
		<-done
	}
	send(latest.state(p.Node.Name(), true))
}

// responseCache holds the latest response of each process in the fleet, as one user sees it. While a
// node is unresponsive, that user's page refreshes overlap. So each response is dated, and an earlier
// refresh cannot overwrite a later one.
type responseCache struct {
	mu        sync.Mutex
	byProcess map[[2]string]datedResponse // by node and process
}

type datedResponse struct {
	status.NodeAnswer
	requestedAt time.Time
}

func (l *responseCache) put(a status.NodeAnswer, asked time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if key := [2]string{a.Node, a.Process}; !asked.Before(l.byProcess[key].requestedAt) {
		l.byProcess[key] = datedResponse{a, asked}
	}
}

func (l *responseCache) dropBefore(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byProcess, func(_ [2]string, a datedResponse) bool { return a.requestedAt.Before(t) })
}

func (l *responseCache) state(self string, complete bool) fleetState {
	l.mu.Lock()
	all := slices.SortedFunc(maps.Values(l.byProcess), func(x, y datedResponse) int {
		return cmp.Or(cmp.Compare(x.Node, y.Node), cmp.Compare(x.Process, y.Process))
	})
	l.mu.Unlock()
	answers, rows := []status.NodeAnswer{}, fleetsummary.Responses{Asked: self}
	for _, a := range all {
		answers = append(answers, a.NodeAnswer)
		rows.Add(a.NodeAnswer)
	}
	s := fleetsummary.Summarize(rows, time.Now())
	return fleetState{s, s.ProblemTexts(), s.AdviceTexts(), answers, complete}
}
