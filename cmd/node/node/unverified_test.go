package node_test

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// relayedLogin logs in with SSPI or a token under a claimed name, and returns the error numbers.
func relayedLogin(t *testing.T, n *nodetest.Node, token bool, name, database string) (numbers []int32) {
	t.Helper()
	l := tds.Login7{Version: tds.V74, UserName: name, Password: nodetest.Password, Database: database}
	if token {
		l.Features = []tds.Feature{{ID: tds.FeatureFedAuth, Data: []byte{0x02, 2, 0, 0, 0, 'x', 0}}}
	} else {
		l.OptionFlags2, l.SSPI = tds.LoginIntegratedSecurity, []byte("negotiate")
	}
	c := n.Dial(t)
	r, err := c.SendLogin(l)
	if err == nil && r.Tokens[0].Kind == tds.TokenSSPI {
		if err = c.Send(tds.PacketSSPI, 0, []byte("reply")); err == nil {
			r, err = c.Read()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range r.Errors() {
		numbers = append(numbers, e.Number)
	}
	return numbers
}

func TestUnverifiedNameGrantsNothing(t *testing.T) {
	t.Parallel()
	options := sandbox.Options{Databases: []string{"public", "payroll", "shop"}, SSPI: &sandbox.SSPI{User: `CORP\intern`, Challenge: []byte("challenge")}}
	server := nodetest.Server(t, options)
	for name, tt := range map[string]struct {
		set            func(*configs.Config)
		user, database string
		want           refusal.Cause
	}{
		"users": {func(c *configs.Config) {
			c.Users = []configs.UserRule{{User: "hr"}, {User: "*", Databases: []string{"public"}}}
		}, "hr", "payroll", refusal.BucketForbidden},
		"the claimed name still restricts": {func(c *configs.Config) {
			c.Users = []configs.UserRule{{User: "shop", Databases: []string{"shop"}}}
		}, "shop", "payroll", refusal.BucketForbidden},
		"routes": {func(c *configs.Config) {
			c.Routes = []configs.Route{{User: "hr", Bucket: "b"}, {Database: "public", Bucket: "b"}}
		}, "hr", "payroll", refusal.NoRoute},
		"console": {func(*configs.Config) {}, "admin", configs.Defaults().Admin.Database, refusal.LoginRejected},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := nodetest.Config(nodetest.Bucket("b", server, 5))
			c.Admin.Users = []configs.AdminUser{{User: "admin", Password: nodetest.Password, Roles: []string{"admin"}}}
			tt.set(c)
			n := nodetest.Start(t, c)
			for _, token := range []bool{false, true} {
				if got := relayedLogin(t, n, token, tt.user, tt.database); !slices.Contains(got, int32(tt.want)) {
					t.Errorf("token %v: errors %v, want %d", token, got, tt.want)
				}
			}
			if got := relayedLogin(t, n, false, "hr", "public"); got != nil {
				t.Fatalf("a database that is open to everyone: errors %v", got)
			}
			for _, s := range n.Sessions(t, "b") {
				if s.User != "" {
					t.Errorf("the client is shown as %q", s.User)
				}
			}
		})
	}
}

func TestLoginIsRelayedWhenOnlyTheServerLoginIsEncrypted(t *testing.T) {
	t.Parallel()
	server := nodetest.Server(t, sandbox.Options{SSPI: &sandbox.SSPI{User: `CORP\intern`, Challenge: []byte("challenge")}})
	c := nodetest.Config(nodetest.Bucket("b", server, 5))
	c.BackendTLS.Mode = configs.BackendTLSLogin
	if got := relayedLogin(t, nodetest.Start(t, c), false, "", "app1"); got != nil {
		t.Errorf("errors %v", got)
	}
}
