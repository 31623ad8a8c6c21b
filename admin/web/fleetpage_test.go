package web_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// hostileName contains markup, console syntax and a right-to-left override.
const hostileName = `<img src=x onerror="alert(1)">'; FLEET PAUSE --` + "\u202e"

// startRedis starts redis-server. The embedded Redis is too slow for 120 buckets on a busy machine.
func startRedis(t *testing.T) (addr string) {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed (.ci/run installs it)")
	}
	port := strconv.Itoa(nodetest.Port(t))
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), "redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", t.TempDir())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	addr = "127.0.0.1:" + port
	nodetest.Eventually(t, "redis-server listens", func() bool { return listens(t, addr) })
	return addr
}

func listens(t *testing.T, addr string) bool {
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	return err == nil && c.Close() == nil
}

// largeFleet starts two nodes with 120 buckets. Only node-1 has the user "stats".
func largeFleet(t *testing.T) (first, second *nodetest.Node) {
	t.Helper()
	redis, f := startRedis(t), nodetest.NewFleet(t, 8)
	// Long timeouts, because a browser can stall a small machine.
	f.Hold, f.Loan, f.Heartbeat = 3*time.Minute, time.Minute, time.Second
	users := nodetest.ConsoleConfig().Admin.Users
	for i, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Redis.Addr, c.Gossip.Preset = redis, configs.GossipLAN
		c.Log.Level, c.Admin.Users, c.Proxy.QueueTimeout = "info", users[i:], 10*time.Minute
		c.Routes = []configs.Route{{AppName: "report*", Bucket: "bucket-077"}, {Bucket: "bucket-001"}}
		for b := 2; b <= 120; b++ {
			c.Buckets = append(c.Buckets, nodetest.Bucket(fmt.Sprintf("bucket-%03d", b), f.SQL, 10+b%50))
		}
		f.Start(c)
	}
	f.AwaitGrants()
	for _, n := range f.Nodes {
		nodetest.Eventually(t, "the port for clients is open", func() bool { return listens(t, n.TDS().String()) })
	}
	return f.Nodes[0], f.Nodes[1]
}

// openAs opens a node's page as the user that is named after a role.
func (b *chromium) openAs(n *nodetest.Node, role string) {
	login := base64.StdEncoding.EncodeToString([]byte(role + ":" + nodetest.Password))
	b.call("Network.enable", nil, nil)
	b.call("Network.setExtraHTTPHeaders", map[string]any{"headers": map[string]any{"Authorization": "Basic " + login}}, nil)
	b.open("http://" + n.Addr("health").String() + "/debug/actors")
}

// awaitValue waits until a JavaScript expression evaluates to want.
func (b *chromium) awaitValue(expression, want string) {
	b.t.Helper()
	b.awaitResult(expression, expression+" is "+want, func(got string) bool { return got == want })
}

// enter presses Enter on the first element that matches the selector and whose text contains label.
func (b *chromium) enter(selector, label string) {
	b.t.Helper()
	b.awaitValue(fmt.Sprintf(`{ const e = [...document.querySelectorAll(%q)].find((e) => e.textContent.includes(%q)); e?.focus(); e === document.activeElement }`, selector, label), "true")
	b.call("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r"}, nil)
	b.call("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": "Enter", "windowsVirtualKeyCode": 13}, nil)
}

// typeInto replaces the text of an input.
func (b *chromium) typeInto(id, text string) {
	b.eval(`{ const e = document.getElementById("` + id + `"); e.focus(); e.select() }`)
	b.call("Input.insertText", map[string]any{"text": text}, nil)
}

// search repeats a search until its summary contains want: a stalled node may miss a search.
func (b *chromium) search(text, want string) {
	b.t.Helper()
	nodetest.Eventually(b.t, fmt.Sprintf("a search for %q reports %q", text, want), func() bool {
		b.typeInto("query", text)
		b.enter("#query", "")
		const summary = `document.getElementById("search-note").innerText`
		b.awaitValue(summary+`.includes("Searching")`, "false")
		return strings.Contains(b.eval(summary), want)
	})
}

// The page of one node shows and controls the fleet, using only the keyboard.
func TestFleetPageInABrowser(t *testing.T) {
	b := startChromium(t)
	first, second := largeFleet(t)
	bystander := first.Conn(t, "app1", "app name", "checkout")
	victim := second.Conn(t, "app1", "app name", hostileName)
	spid := nodetest.One[string](t, victim, "SELECT SESSION_ID()")
	op := first.Console(t, configs.RoleAdmin)
	nodetest.Rows(t, op, "FLEET PAUSE bucket-077 0")
	nodetest.Rows(t, op, "FLEET DISABLE bucket-110 WHERE node = 'node-2'")
	connectWaitingClient(t, second, "report of sales")

	b.setViewport(1240, false, "light")
	b.openAs(first, configs.RoleOperator)
	const firstBuckets = `[...document.querySelectorAll("#buckets .expand")].slice(0, 3).map((e) => e.textContent).join(" ")`
	b.awaitValue(firstBuckets, "bucket-077 bucket-110 bucket-001")
	b.awaitValue(`document.querySelectorAll("#buckets .expand").length`, "120")
	b.awaitText("buckets", "disabled on node-2")
	for _, total := range []string{"2 of 2\nnodes answering", "2 of 120\nbuckets with problems", "3\nclients", "1\nwaiting", "2\nconnections in use"} {
		b.awaitText("tiles", total)
	}
	for _, step := range [][2]string{
		{"limit", "bucket-049 bucket-099 bucket-048"},
		{"limit", "bucket-001 bucket-050 bucket-100"},
		{"bucket", "bucket-001 bucket-002 bucket-003"},
		{"bucket", "bucket-120 bucket-119 bucket-118"},
		{"status", "bucket-077 bucket-110 bucket-001"},
	} {
		b.enter("#buckets th button", step[0])
		b.awaitValue(firstBuckets, step[1])
	}

	// A refresh keeps the expanded details and the keyboard focus.
	b.enter("#buckets .expand", "bucket-077")
	b.awaitText("buckets", "owned: ledger")
	nodetest.Rows(t, op, "DISABLE bucket-002")
	b.awaitText("buckets", "disabled on node-1")
	b.awaitValue(`document.activeElement.textContent + " " + document.querySelectorAll("tr.details").length`, "bucket-077 1")

	for _, step := range [][2]string{{"CHECKOUT", "1 client "}, {"app1", "3 clients"}, {"no such name", "0 clients"}, {"HECKOU", "1 client "}} {
		b.search(step[0], step[1])
	}
	b.eval(`document.getElementById("field").value = "user"`)
	b.search("sa", "3 clients")
	// Search only SPIDs, because the host name may contain the same digits.
	b.eval(`document.getElementById("field").value = "spid"`)
	b.search(spid, "1 client ")
	b.eval(`document.getElementById("field").value = ""`)
	b.search(hostileName, "1 client ")
	b.awaitText("found", strings.ReplaceAll(hostileName, "\u202e", `\u202e`))
	b.awaitText("found", "node-2")
	b.enter("#found button", "Kill")
	b.awaitText("kill", "<img src=x")
	b.awaitValue(`document.activeElement.textContent + " " + document.images.length`, "Cancel 0")
	b.enter("#kill button", "Cancel")
	nodetest.One[int](t, victim, "SELECT 1")
	b.enter("#found button", "Kill")
	b.enter("#kill button", "Kill client")
	b.awaitText("notice", "on node-2 was killed")
	nodetest.Eventually(t, "the client is disconnected", func() bool { return victim.PingContext(t.Context()) != nil })
	nodetest.One[int](t, bystander, "SELECT 1")
	b.enter("#notice button", "Dismiss")
	b.search("127.0.0.0/8", "3 clients") // the count includes the console session
	b.awaitText("found", "report of sales")
	b.awaitText("found", "checkout")
	b.typeInto("bucket-filter", "Disabled")
	b.awaitValue(firstBuckets, "bucket-002 bucket-110")

	b.openAs(first, configs.RoleStats)
	b.awaitText("problems", "No answer from node-2")
	b.awaitText("tiles", "1 of 2\nnodes answering")
	b.search("app1", "No answer from node-2")
	b.awaitText("found", "checkout")
	b.awaitValue(`document.querySelectorAll("main button.danger").length`, "0")
	b.expectNoComplaints()
}

// The request of the kill button needs the operator role and must come from the page's own site.
func TestKillRequestIsGuarded(t *testing.T) {
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
	client := n.Conn(t, "app1")
	site := "http://" + n.Addr("health").String()
	kill := func(user, header, value string) int {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, site+"/debug/console?format=json", strings.NewReader("FLEET KILL WHERE node = 'node-1' AND database = 'app1'"))
		if err != nil {
			t.Fatal(err)
		}
		r.SetBasicAuth(user, nodetest.Password)
		r.Header.Set(header, value)
		code, _, _ := send(t, r)
		return code
	}
	for _, refused := range [][3]string{
		{configs.RoleStats, "Origin", site},
		{configs.RoleOperator, "Sec-Fetch-Site", "cross-site"},
		{configs.RoleOperator, "Sec-Fetch-Site", "same-site"},
		{configs.RoleOperator, "Origin", "http://other.example"},
		{configs.RoleOperator, "Origin", "null"},
	} {
		if code := kill(refused[0], refused[1], refused[2]); code != http.StatusForbidden {
			t.Errorf("%v: status %d", refused, code)
		}
	}
	nodetest.One[int](t, client, "SELECT 1")
	if code := kill(configs.RoleOperator, "Origin", site); code != http.StatusOK {
		t.Errorf("an operator on the page: status %d", code)
	}
	nodetest.Eventually(t, "the client is disconnected", func() bool { return client.PingContext(t.Context()) != nil })
}
