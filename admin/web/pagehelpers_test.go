package web_test

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// pinCursor pins a client until it disconnects.
const pinCursor = "DECLARE c CURSOR GLOBAL FOR SELECT 1 SELECT 1"

// connectFrom connects clients from the computers host-1, host-2 and so on, and runs a batch on each.
func connectFrom(t *testing.T, n *nodetest.Node, count int, app, host, batch string) (all []*sql.Conn) {
	t.Helper()
	for i := range count {
		c := n.Conn(t, "app1", "app name", app, "workstation id", fmt.Sprintf("%s-%d", host, i+1))
		nodetest.One[int](t, c, batch)
		all = append(all, c)
	}
	return all
}

// openPage opens a node's page, without credentials in the address.
func (b *chromium) openPage(n *nodetest.Node) {
	b.open("http://" + n.Addr("health").String() + "/debug/actors")
}

// text returns the visible text of the first element that matches a selector.
func (b *chromium) text(selector string) string {
	return b.eval(fmt.Sprintf(`document.querySelector(%q)?.innerText ?? ""`, selector))
}

// awaitCount waits until a selector matches that many visible elements.
func (b *chromium) awaitCount(selector string, want int) {
	b.t.Helper()
	b.awaitValue(fmt.Sprintf(`[...document.querySelectorAll(%q)].filter((e) => e.checkVisibility({visibilityProperty: true})).length`, selector), fmt.Sprint(want))
}

// choose selects a value in a menu, once the menu has it.
func (b *chromium) choose(id, value string) {
	b.t.Helper()
	b.awaitValue(fmt.Sprintf(`{ const e = document.getElementById(%q); e.value = %q; e.dispatchEvent(new Event("change")); e.value }`, id, value), value)
}

func (b *chromium) expectNoComplaints() {
	b.t.Helper()
	if said := b.pageProblems(); len(said) > 0 {
		b.t.Errorf("the browser complains: %s", strings.Join(said, "\n"))
	}
}

// frontend is a reverse proxy between the browser and a node. A test can make it answer in the node's place.
type frontend struct {
	*httptest.Server
	override atomic.Pointer[func(http.ResponseWriter, *http.Request) (handled bool)]
}

// openThroughFrontend opens a node's page through a new frontend.
func (b *chromium) openThroughFrontend(n *nodetest.Node) *frontend {
	f, transport := new(frontend), new(http.Transport)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.Addr("health").String()})
	proxy.Transport = transport
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer := f.override.Load(); answer == nil || !(*answer)(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	b.t.Cleanup(func() {
		b.open("about:blank")
		f.CloseClientConnections()
		f.Close()
		transport.CloseIdleConnections()
	})
	b.open(f.URL + "/debug/actors")
	return f
}

// answer handles the requests whose path has a prefix.
func (f *frontend) answer(prefix string, h http.HandlerFunc) {
	f.override.Store(new(func(w http.ResponseWriter, r *http.Request) bool {
		matches := strings.HasPrefix(r.URL.Path, prefix)
		if matches {
			h(w, r)
		}
		return matches
	}))
}

// hang leaves requests unanswered, as a stopped process does, until they are resumed.
func (f *frontend) hang() (resume func()) {
	resumed := make(chan struct{})
	f.override.Store(new(func(_ http.ResponseWriter, r *http.Request) bool {
		select {
		case <-resumed:
			return false
		case <-r.Context().Done():
			return true
		}
	}))
	return func() { close(resumed) }
}
