package web_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"sluice.internal/sluice.git/admin/web"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// TestProgramIsWatched polls nodetest.Reads, so a new route must not be missing there.
func TestEveryRouteThatReadsIsWatched(t *testing.T) {
	changing := []string{"DELETE /debug/actors", "DELETE /debug/report", "POST /debug/reload", "POST /debug/upgrade", "POST /debug/upgrade/keep-clients"}
	mux, watched := http.NewServeMux(), map[string]bool{}
	for _, pattern := range web.Patterns() {
		mux.Handle(pattern, http.NotFoundHandler())
	}
	for _, r := range nodetest.Reads() {
		_, pattern := mux.Handler(httptest.NewRequest(r.Method, r.Path, nil))
		watched[pattern] = true
	}
	for _, pattern := range web.Patterns() {
		if changes := slices.Contains(changing, pattern); watched[pattern] == changes {
			t.Errorf("%s: in nodetest.Reads: %v; changes the node: %v", pattern, watched[pattern], changes)
		}
	}
}
