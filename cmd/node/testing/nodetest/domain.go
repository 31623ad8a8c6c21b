package nodetest

import (
	"crypto/tls"
	"strings"
	"testing"

	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/sandbox"
)

// NodeSPN is the SPN of a Domain's account "node".
const NodeSPN = "MSSQLSvc/sluice.example:1433"

// Sales is the RID of alice's group.
const Sales = 2001

// Domain is a simulated Kerberos realm with the users alice, bob and admin. admin is marked as
// sensitive, and so cannot be delegated.
type Domain struct {
	*kerberostest.Realm
	// Kerberos is the configuration with the keytab of the account "node".
	Kerberos configs.Kerberos
}

// NewDomain starts a KDC that ends with the test.
func NewDomain(t *testing.T) *Domain {
	type account = kerberostest.Account
	r := kerberostest.New(t, account{Name: "node", SPNs: []string{NodeSPN}}, account{Name: "sql"},
		account{Name: "alice", RID: 1001, Groups: []uint32{Sales}}, account{Name: "bob", RID: 1002}, account{Name: "admin", RID: 500, Sensitive: true})
	return &Domain{r, configs.Kerberos{KeytabFile: r.KeytabFile("node"), KDCs: []string{r.Serve(testnet.Listen(t))}}}
}

// Server starts a server that requires channel binding, and to which the node may delegate. It
// sees alice as SLUICE\alice.
func (d *Domain) Server(t *testing.T, o sandbox.Options) *sandbox.Server {
	o.SSPI = &sandbox.SSPI{Verify: func(token []byte, state *tls.ConnectionState) (string, []byte, error) {
		binding := "tls-unique:"
		if state != nil {
			binding += string(state.TLSUnique)
		}
		user, reply, err := d.Verify("sql", token, binding)
		return `SLUICE\` + strings.TrimSuffix(user, "@"+kerberostest.Name), reply, err
	}}
	s := Server(t, o)
	spn := "MSSQLSvc/" + s.Addr().String()
	d.Change("sql", func(a *kerberostest.Account) { a.SPNs = append(a.SPNs, spn) })
	d.Change("node", func(a *kerberostest.Account) { a.DelegatesTo = append(a.DelegatesTo, spn) })
	return s
}
