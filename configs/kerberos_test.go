package configs

import (
	"fmt"
	"strings"
	"testing"
)

func TestKerberosSettings(t *testing.T) {
	t.Parallel()
	user := func(u User) func(*Config) {
		return func(c *Config) { c.Auth.Mode, c.Auth.Users = AuthMapped, []User{u} }
	}
	for i, tt := range []struct {
		change func(*Config)
		want   string // expected text in the error or warnings; "": neither may mention Kerberos
	}{
		{func(c *Config) { c.Kerberos.KDCs = []string{"dc1", "dc2:88", "::1", "[::1]:88"} }, ""},
		{func(c *Config) { c.Kerberos.KDCs = []string{"dc1:0"} }, "kerberos.kdcs[0]"},
		{func(c *Config) { c.Kerberos = Kerberos{RequireChannelBinding: true} }, "kerberos.keytab_file"},
		{func(c *Config) { c.TLS.Mode = TLSOff }, "must not be off"},
		{func(c *Config) { c.TLS.Mode = TLSOptional }, "Encrypt=False are rejected"},
		{func(c *Config) { c.BackendTLS.Mode = BackendTLSLogin }, "needs backend_tls.mode"},
		{func(c *Config) { c.BackendTLS.Mode, c.Buckets[0].KeytabFile = BackendTLSOff, "" }, "Kerberos logins fail"},
		{func(c *Config) { c.Buckets[0].Username, c.Buckets[0].Password = "a", "b" }, "together with password"},
		{user(User{Principal: "a@B"}), ""},
		{user(User{Group: "S-1-5-21-1-2-3-513", BackendKeytabFile: "k"}), ""},
		{user(User{Principal: "a"}), "with its realm"},
		{user(User{Group: `CORP\Sales`}), "SID"},
		{user(User{Principal: "a@B", Group: "S-1-5-11"}), "one of user, principal and group"},
		{user(User{Principal: "a@B", Password: "p"}), "one of user, principal and group"},
		{user(User{Principal: "a@B", BackendUser: "u", BackendPassword: "p", BackendKeytabFile: "k"}), "together with backend_password"},
		{func(c *Config) { c.Kerberos, c.Auth.Users = Kerberos{}, []User{{Principal: "a@B"}} }, "needs kerberos.keytab_file"},
	} {
		c := Defaults()
		c.TLS.Mode, c.Kerberos.KeytabFile = TLSRequired, "node.keytab"
		c.Buckets = []Bucket{{ID: "b", Host: "sql1", Port: 1433, MaxConnections: 1, KeytabFile: "own.keytab"}}
		tt.change(c)
		if got := fmt.Sprint(c.Validate(), c.kerberosWarnings()); !strings.Contains(got, tt.want) || tt.want == "" && got != "<nil> []" {
			t.Errorf("case %d: got %s, want %q", i, got, tt.want)
		}
	}
}
