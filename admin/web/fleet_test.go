package web_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

const pageTopic = "page/1"

// silence makes a node ignore the status page's requests.
func silence(n *nodetest.Node) {
	n.Fleet().Handle(pageTopic, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, fleet.ErrNoAnswer
	})
}

// askFleet requests /debug/fleet, and passes every line to the callback as it arrives.
func askFleet(t *testing.T, n *nodetest.Node, query string, each func(status.NodeAnswer)) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr("health").String()+"/debug/fleet?"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, response.Body)
	for lines := json.NewDecoder(response.Body); ; {
		var a status.NodeAnswer
		if err := lines.Decode(&a); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(response.Status, err)
		}
		each(a)
	}
}

func TestFleetAnswersArriveOneByOne(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 4)
	for i, name := range nodetest.Names(3) {
		c := f.Config(name)
		c.Admin.Token = []configs.Secret{"shared", "shared", "another"}[i]
		f.Start(c)
	}
	f.AwaitGrants()
	slow, asked := f.Nodes[0], f.Nodes[1]
	// The first node by name responds only after the caller has received both other lines.
	nodetest.Eventually(t, "the other nodes' lines do not wait for a slow node", func() bool {
		received, lines := make(chan struct{}), map[string]string{}
		slow.Fleet().Handle(pageTopic, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			select {
			case <-received:
				return []byte("not JSON"), nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		})
		askFleet(t, asked, "token=shared", func(a status.NodeAnswer) {
			if lines[a.Node] = a.Error + string(a.Data); len(lines) == 2 {
				close(received)
			}
		})
		return lines["node-1"] == "invalid response" && strings.Contains(lines["node-2"], `"bucket":"bucket-001"`) && strings.HasPrefix(lines["node-3"], "permission denied")
	})
}

func TestSearchIsBoundedAndPutsWholeMatchesFirst(t *testing.T) {
	t.Parallel()
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	c.Proxy.Pooling, c.Pool.IdentityHold = configs.PoolingTransaction, 0
	n := nodetest.Start(t, c)
	for range 51 {
		n.Conn(t, "app1", "app name", "Webshop worker")
	}
	n.Conn(t, "app1", "app name", "shop")
	n.Conn(t, "app1", "app name", "mailer")
	var found struct {
		Clients []struct{ App string }
		LeftOut int `json:"left_out"`
	}
	nodetest.Eventually(t, "the node answers", func() (ok bool) {
		askFleet(t, n, "field=app&search=SHOP", func(a status.NodeAnswer) { ok = json.Unmarshal(a.Data, &found) == nil })
		return ok
	})
	if len(found.Clients) != 50 || found.LeftOut != 2 || found.Clients[0].App != "shop" {
		t.Errorf("found %+v", found)
	}
	if _, body := n.Get(t, "health", "/debug/actors?show=clients&app=shop"); strings.Count(body, `"client"`) != 1 {
		t.Errorf("a filter must match only whole names: %s", body)
	}
	if code, body := n.Get(t, "health", "/debug/fleet?field=spid&search=x"); code != http.StatusBadRequest {
		t.Errorf("an invalid search returns %d %s", code, body)
	}
}
