package command

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestReportCommand(t *testing.T) {
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 5, "app1"))
	c.Proxy.Pooling, c.Admin.Token = configs.PoolingObserve, "0123456789abcdef0123"
	n := nodetest.Start(t, c)
	nodetest.One[int](t, n.Conn(t, "app1", "app name", "shop"), "CREATE TABLE #cart (a int CHECK (a > 0)) SELECT 1")
	expect := func(want string, args ...string) string {
		t.Helper()
		var out strings.Builder
		if err := run(t.Context(), append([]string{"report", "--address", n.Addr("health").String()}, args...), &out, io.Discard); err != nil {
			out.WriteString("error: " + err.Error())
		}
		if !strings.Contains(out.String(), want) {
			t.Errorf("%v: %q is not in\n%s", args, want, out.String())
		}
		return out.String()
	}
	t.Setenv("SLUICE_ADMIN_TOKEN", "")
	expect("set SLUICE_ADMIN_TOKEN")
	t.Setenv("SLUICE_ADMIN_TOKEN", c.Admin.Token.Reveal())
	expect("shop: temp_table pins clients: 1 of 1 (100%)")
	expect("CREATE TABLE #cart", "--local", "--bucket", "B1")
	expect(`unknown bucket "b2"`, "--bucket", "b2")
	if text := expect(`"status": "too_little_data"`, "--json"); !json.Valid([]byte(text)) {
		t.Error(text)
	}
	expect("Transaction pooling has not been measured", "--limit", "3")
	expect(`"safe_wait_seconds": 5`, "--limit", "3", "--safe-wait", "5s", "--min-duration", "1h", "--json")
	expect("limit must be a number from 1", "--limit", "0")
	expect("need --limit", "--safe-wait", "5s")
	expect("error: ", "--limit", "3", "--reset")
	expect("b1: 0 requests since", "--reset")
}
