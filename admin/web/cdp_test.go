package web_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// chromium is a headless browser with one page, driven by the DevTools
// protocol over a pair of pipes.
type chromium struct {
	t       *testing.T
	in      io.Writer
	session string

	mu             sync.Mutex
	next           int
	responses      map[int]chan json.RawMessage
	loggedProblems []string       // problems that the page has logged
	login          map[string]any // the answer to a prompt for credentials
}

// startChromium starts a browser that ends with the test.
func startChromium(t *testing.T) *chromium {
	t.Helper()
	program := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if p, err := exec.LookPath(name); err == nil {
			program = p
			break
		}
	}
	if program == "" {
		t.Skip("chromium is not installed (.ci/run installs it)")
	}
	if testing.Short() {
		t.Skip("a browser takes seconds to start; run without -short")
	}
	profile, err := os.MkdirTemp("", "chromium")
	if err != nil {
		t.Fatal(err)
	}
	toBrowser, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	out, fromBrowser, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars", "--remote-debugging-pipe", "--user-data-dir="+profile)
	cmd.Env = append(os.Environ(), "HOME="+profile, "XDG_CONFIG_HOME="+profile, "XDG_CACHE_HOME="+profile)
	cmd.ExtraFiles = []*os.File{toBrowser, fromBrowser}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = toBrowser.Close()
	_ = fromBrowser.Close()
	b := &chromium{t: t, in: in, responses: map[int]chan json.RawMessage{}}
	read := make(chan struct{})
	go func() { defer close(read); b.read(out) }()
	t.Cleanup(func() {
		_ = in.Close() // makes the browser exit
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		<-read
		_ = out.Close()
		// The browser's child processes may still be writing.
		nodetest.Eventually(t, "the browser's files can be removed", func() bool { return os.RemoveAll(profile) == nil })
	})
	var made struct {
		TargetID string `json:"targetId"`
	}
	b.call("Target.createTarget", map[string]any{"url": "about:blank"}, &made)
	var attached struct {
		SessionID string `json:"sessionId"`
	}
	b.call("Target.attachToTarget", map[string]any{"targetId": made.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		b.call(domain+".enable", nil, nil)
	}
	return b
}

// read receives responses and events until the browser exits.
func (b *chromium) read(out io.Reader) {
	r := bufio.NewReader(out)
	for {
		text, err := r.ReadBytes(0)
		if err != nil {
			return
		}
		var m struct {
			ID     int             `json:"id"`
			Method string          `json:"method"`
			Params json.RawMessage `json:"params"`
		}
		if json.Unmarshal(text[:len(text)-1], &m) != nil {
			continue
		}
		b.mu.Lock()
		if c := b.responses[m.ID]; c != nil && m.ID > 0 {
			delete(b.responses, m.ID)
			c <- json.RawMessage(text[:len(text)-1])
		}
		switch m.Method {
		case "Fetch.requestPaused", "Fetch.authRequired":
			b.continueRequest(m.Method == "Fetch.authRequired", m.Params)
		case "Runtime.exceptionThrown", "Log.entryAdded", "Runtime.consoleAPICalled":
			b.loggedProblems = append(b.loggedProblems, m.Method+" "+string(m.Params))
		}
		b.mu.Unlock()
	}
}

// answerLoginPrompt types credentials into the browser's login prompt whenever it appears.
func (b *chromium) answerLoginPrompt(user, password string) {
	b.mu.Lock()
	b.login = map[string]any{"response": "ProvideCredentials", "username": user, "password": password}
	b.mu.Unlock()
	b.call("Fetch.enable", map[string]any{"handleAuthRequests": true}, nil)
}

// continueRequest resumes a request that the browser has paused because of answerLoginPrompt. b.mu is held.
func (b *chromium) continueRequest(needsLogin bool, event json.RawMessage) {
	var paused struct {
		RequestID string `json:"requestId"`
	}
	_ = json.Unmarshal(event, &paused) // the browser rejects an empty id
	method, params := "Fetch.continueRequest", map[string]any{"requestId": paused.RequestID}
	if needsLogin {
		method, params["authChallengeResponse"] = "Fetch.continueWithAuth", b.login
	}
	b.next++
	text, _ := json.Marshal(map[string]any{"id": b.next, "sessionId": b.session, "method": method, "params": params}) // plain values
	_, _ = b.in.Write(append(text, 0))                                                                                // the browser may have exited
}

func (b *chromium) call(method string, params, result any) {
	b.t.Helper()
	c := make(chan json.RawMessage, 1)
	b.mu.Lock()
	b.next++
	id := b.next
	b.responses[id] = c
	b.mu.Unlock()
	m := map[string]any{"id": id, "method": method}
	if params != nil {
		m["params"] = params
	}
	if b.session != "" {
		m["sessionId"] = b.session
	}
	text, err := json.Marshal(m)
	if err != nil {
		b.t.Fatal(err)
	}
	if _, err := b.in.Write(append(text, 0)); err != nil {
		b.t.Fatal(err)
	}
	select {
	case got := <-c:
		var a struct {
			Result json.RawMessage `json:"result"`
			Error  json.RawMessage `json:"error"`
		}
		if err := json.Unmarshal(got, &a); err != nil || a.Error != nil {
			b.t.Fatalf("%s: %v %s", method, err, a.Error)
		}
		if result != nil {
			if err := json.Unmarshal(a.Result, result); err != nil {
				b.t.Fatal(err)
			}
		}
	case <-time.After(60 * time.Second):
		b.t.Fatalf("%s: the browser does not answer", method)
	}
}

// open waits until the page has loaded, because a form that is submitted earlier stops the loading.
func (b *chromium) open(address string) {
	b.t.Helper()
	b.call("Page.navigate", map[string]any{"url": address}, nil)
	b.awaitValue("document.readyState", "complete")
}

// eval evaluates a JavaScript expression, and returns the result as text.
func (b *chromium) eval(expression string) string {
	b.t.Helper()
	var r struct {
		Result struct {
			Value any `json:"value"`
		} `json:"result"`
	}
	b.call("Runtime.evaluate", map[string]any{"expression": expression}, &r)
	return fmt.Sprint(r.Result.Value)
}

// awaitText waits until the element with the given id contains text.
func (b *chromium) awaitText(id, text string) {
	b.t.Helper()
	b.awaitResult(`document.getElementById("`+id+`")?.innerText ?? ""`, fmt.Sprintf("%s shows %q", id, text), func(got string) bool { return strings.Contains(got, text) })
}

// awaitResult waits until the result of an expression is accepted. After a failure, it logs the last result.
func (b *chromium) awaitResult(expression, what string, accept func(string) bool) {
	b.t.Helper()
	got := ""
	defer func() {
		if !accept(got) {
			b.t.Logf("the last result: %.2000s\nthe browser's log: %.2000s", got, b.pageProblems())
		}
	}()
	nodetest.Eventually(b.t, what, func() bool {
		got = b.eval(expression)
		return accept(got)
	})
}

func (b *chromium) pageProblems() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.loggedProblems
}

// setViewport sets the viewport's width, mobile emulation and color scheme.
func (b *chromium) setViewport(width int, phone bool, scheme string) {
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": phone}, nil)
}

// screenshot writes the top of the page to a file.
func (b *chromium) screenshot(file string, width, height int) {
	b.t.Helper()
	var shot struct {
		Data string `json:"data"`
	}
	clip := map[string]any{"x": 0, "y": 0, "width": width, "height": height, "scale": 1}
	b.call("Page.captureScreenshot", map[string]any{"format": "png", "captureBeyondViewport": true, "clip": clip}, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(file, data, 0o644); err != nil {
		b.t.Fatal(err)
	}
}
