package command

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// poll is a request that a watcher repeats.
type poll struct {
	name string
	ask  func(ctx context.Context, arguments *strings.Replacer) (answer string, err error)

	sent      atomic.Int64
	succeeded atomic.Int64
	failure   atomic.Pointer[error] // nil if the latest attempt succeeded
}

func httpPoll(address string, read nodetest.Read) *poll {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return &poll{name: fmt.Sprint(read.Method, " ", address, read.Path, " ", read.Body), ask: func(ctx context.Context, arguments *strings.Replacer) (string, error) {
		r, err := http.NewRequestWithContext(ctx, read.Method, "http://"+address+arguments.Replace(read.Path), strings.NewReader(arguments.Replace(read.Body)))
		if err != nil {
			return "", err
		}
		response, err := client.Do(r)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode != read.Status {
			err = fmt.Errorf("%s: %.500s", response.Status, body)
		}
		if strings.HasSuffix(read.Path, "metrics") || strings.Contains(read.Path, "pprof") || strings.Contains(read.Path, "html") {
			return "", err // these contain no results of other processes
		}
		return string(body), err
	}}
}

// httpConsolePolls sends statements to /debug/console.
func httpConsolePolls(address string, statements ...string) (all []*poll) {
	for _, s := range statements {
		all = append(all, httpPoll(address, nodetest.Read{Method: http.MethodPost, Path: "/debug/console?format=json", Body: s, Status: http.StatusOK}))
	}
	return all
}

// tdsConsolePolls sends statements on a connection to the console, which is opened again if it has ended.
func tdsConsolePolls(db *sql.DB, statements ...string) (all []*poll) {
	for _, s := range statements {
		all = append(all, &poll{name: s, ask: func(ctx context.Context, arguments *strings.Replacer) (string, error) {
			c, err := db.Conn(ctx)
			if err != nil {
				return "", err
			}
			defer func() { _ = c.Close() }()
			rows, err := nodetest.QueryRows(ctx, c, arguments.Replace(s))
			return fmt.Sprint(rows), err
		}})
	}
	return all
}

// fromIncompleteNode matches what a process replies to a call whose handler it has not registered yet.
var fromIncompleteNode = regexp.MustCompile(`unknown call|runs an older version`)

// slowAnswer is the time above which a request is logged, to explain a slow run.
const slowAnswer = 3 * time.Second

// needsPause is the usual answer to SHOW OUTCOMES.
const needsPause = "must follow a PAUSE or RESUME"

// watchers repeat requests without a pause. A request may fail, as it does before the start, after the drain or for lack
// of CPU time, but awaitAnswers requires each to succeed again.
type watchers struct {
	t       *testing.T
	polls   []*poll
	client  atomic.Uint64 // replaces nodetest.ClientID
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// startWatchers starts one watcher for each list of polls.
func startWatchers(t *testing.T, lists ...[]*poll) *watchers {
	ctx, cancel := context.WithCancel(t.Context())
	w := &watchers{t: t, cancel: cancel}
	for _, list := range lists {
		w.polls = append(w.polls, list...)
		w.running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				w.send(ctx, list[i%len(list)])
			}
		})
	}
	t.Cleanup(w.stop)
	return w
}

func (w *watchers) send(ctx context.Context, p *poll) {
	attempt, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	began := time.Now()
	answer, err := p.ask(attempt, strings.NewReplacer(nodetest.ClientID, fmt.Sprint(w.client.Load())))
	p.sent.Add(1)
	if took := time.Since(began); took > slowAnswer {
		w.t.Logf("%s took %v: %v", p.name, took.Round(time.Millisecond), err)
	}
	if found := fromIncompleteNode.FindString(fmt.Sprint(answer, err)); found != "" && !w.t.Failed() {
		w.t.Errorf("%s: an incomplete node has answered %q", p.name, found)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil && !strings.Contains(err.Error(), needsPause):
		p.failure.Store(&err)
	default:
		p.failure.Store(nil)
		p.succeeded.Add(1)
	}
}

// awaitAnswers waits until every request has succeeded once more.
func (w *watchers) awaitAnswers(when string) {
	w.t.Helper()
	before := map[*poll]int64{}
	for _, p := range w.polls {
		before[p] = p.succeeded.Load()
	}
	defer func() {
		for _, p := range w.polls {
			if err := p.failure.Load(); err != nil && p.succeeded.Load() == before[p] {
				w.t.Logf("%s: %v", p.name, *err)
			}
		}
	}()
	for _, p := range w.polls {
		nodetest.Eventually(w.t, p.name+" is answered "+when, func() bool { return p.succeeded.Load() > before[p] })
	}
}

// awaitAttempts waits until every request has been sent once more, with any result.
func (w *watchers) awaitAttempts(when string) {
	w.t.Helper()
	before := map[*poll]int64{}
	for _, p := range w.polls {
		before[p] = p.sent.Load()
	}
	for _, p := range w.polls {
		nodetest.Eventually(w.t, p.name+" is sent "+when, func() bool { return p.sent.Load() > before[p] })
	}
}

func (w *watchers) stop() {
	w.cancel()
	w.running.Wait()
}

func (w *watchers) answers() (total int64) {
	for _, p := range w.polls {
		total += p.succeeded.Load()
	}
	return total
}
