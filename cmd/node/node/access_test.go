package node_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/auth/throttle"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func TestClientsOfTheInspectingLoginAreReported(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{Logins: twoLogins()})
		n := nodetest.Start(t, inspectingConfig(s, 4, false))
		console := n.Console(t, configs.RoleStats)
		expect := func(when string, shown bool, logged int) {
			t.Helper()
			if got := strings.Count(n.Log.String(), "client uses the bucket's login"); got != logged {
				t.Errorf("%s: logged %d times, want %d", when, got, logged)
			}
			if got := poolingDiagnoses(t, console); slices.Contains(got, "bucket_login_shared") != shown {
				t.Errorf("%s: diagnoses %q", when, got)
			}
		}
		visit := func(user string) {
			db := n.Open(t, "app1", "user", user)
			nodetest.One[int](t, db, "SELECT 1")
			nodetest.MustClose(t, db)
		}
		connected := n.Open(t, "app1")
		nodetest.One[int](t, connected, "SELECT 1")
		expect("without inspection", false, 0)
		n.ReloadWith(t, inspectingConfig(s, 4, true))
		expect("a client that is already connected", true, 1)
		nodetest.MustClose(t, connected)

		testwait.Pause(t.Context(), 20*time.Minute)
		visit("app")
		if err := n.Open(t, "app1", "password", "wrong").PingContext(t.Context()); err == nil {
			t.Fatal("a wrong password was accepted")
		}
		expect("other logins and wrong passwords", false, 1)
		visit(nodetest.User)
		visit(nodetest.User)
		expect("clients that have left", true, 2)

		c := inspectingConfig(s, 4, true)
		c.Buckets[0].Username = "app"
		n.ReloadWith(t, c)
		expect("another login for the bucket", false, 2)

		c = inspectingConfig(s, 4, true)
		c.Auth.Mode, c.Auth.Users = configs.AuthMapped, []configs.User{{User: "shop", Password: "secret"}}
		if got := poolingDiagnoses(t, nodetest.Start(t, c).Console(t, configs.RoleStats)); !slices.Contains(got, "bucket_login_shared") {
			t.Errorf("a mapped user: diagnoses %q", got)
		}
	})
}

func TestOwnPasswordChecksAreThrottled(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		const limit = 3
		c := nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
		c.Clients.FailedLogins, c.Admin.Token = limit, "0123456789abcdef0123456789abcdef"
		c.Auth.Mode = configs.AuthMapped
		c.Auth.Users = []configs.User{{User: configs.RoleAdmin, Password: nodetest.Password, BackendUser: nodetest.User, BackendPassword: nodetest.Password}}
		n := nodetest.Start(t, c)

		overTDS := func(database string) func(string) string {
			return func(password string) string {
				db := n.Open(t, database, "user", configs.RoleAdmin, "password", password)
				defer nodetest.MustClose(t, db)
				switch err := db.PingContext(t.Context()); {
				case err == nil:
					return "accepted"
				case slices.Contains(nodetest.SQLErrors(err), int32(refusal.TooManyFailedLogins)):
					return "throttled"
				}
				return "rejected"
			}
		}
		overHTTP := func(password string) string {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, fmt.Sprintf("http://%s/debug/console", n.Addr("health")), strings.NewReader("SHOW VERSION"))
			if err != nil {
				t.Fatal(err)
			}
			request.SetBasicAuth(configs.RoleAdmin, password)
			client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: testnet.DialHook(t)}}
			r, err := client.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Body.Close()
			_, _ = io.Copy(io.Discard, r.Body)
			return map[int]string{http.StatusOK: "accepted", http.StatusForbidden: "rejected", http.StatusTooManyRequests: "throttled"}[r.StatusCode]
		}
		// All three have the same user and address, and none is affected by the failures of those before it.
		ways := []func(string) string{overTDS("app1"), overTDS("sluice"), overHTTP}
		for i, logIn := range ways {
			got := []string{logIn("a"), logIn("b"), logIn("c"), logIn("d"), logIn(nodetest.Password)}
			if want := []string{"rejected", "rejected", "rejected", "throttled", "throttled"}; !slices.Equal(got, want) {
				t.Errorf("way %d: %q, want %q", i, got, want)
			}
		}
		if got := overHTTP(c.Admin.Token.Reveal()); got != "accepted" {
			t.Errorf("the token is %q", got)
		}
		testwait.Pause(t.Context(), throttle.MaxBackoff)
		for i, logIn := range ways {
			if got := logIn(nodetest.Password); got != "accepted" {
				t.Errorf("way %d: after the back-off, the right password is %q", i, got)
			}
		}
		testwait.Pause(t.Context(), c.Auth.ReverifyAfter) // the address is no longer trusted
		for i, logIn := range ways {
			got := []string{logIn("old"), logIn("old"), logIn("old"), logIn("old"), logIn(nodetest.Password)}
			if want := []string{"rejected", "rejected", "rejected", "throttled", "accepted"}; !slices.Equal(got, want) {
				t.Errorf("way %d, with a repeated password: %q, want %q", i, got, want)
			}
		}
	})
}

func TestHealthQuotesNothingFromTheDirectory(t *testing.T) {
	t.Parallel()
	const others = "app2,b2\napp3,b2\napp4,b2\n"
	c := directoryConfig(t, "hidden1,b2\n"+others)
	c.DefaultBucket, c.Buckets[0] = "b1", nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2)
	n := nodetest.Start(t, c)
	console := n.Console(t, configs.RoleStats)
	n.Next = c
	for _, text := range []string{others, others + "hidden2\n", others + "app5,hidden3\n", others + "hidden4,b1\nhidden4,b2\n", "hidden5,hidden6,bucket\na,b,b2\n"} {
		replaceDirectory(t, c, text)
		if err := n.Reload(); (err == nil) != (text == others) {
			t.Fatalf("%q: %v", text, err)
		}
		if _, page := n.Get(t, "health", "/health"); strings.Contains(page, "hidden") || !strings.Contains(page, "degraded") {
			t.Errorf("%q: /health is %s", text, page)
		}
		if row := nodetest.Rows(t, console, "SHOW HEALTH")[0]; !strings.Contains(row["problems"], "hidden") {
			t.Errorf("%q: SHOW HEALTH is %v", text, row)
		}
	}
}
