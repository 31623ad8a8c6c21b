package nodetest

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
	"unicode/utf16"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// Authority is the URL of the token service that a Tenant's servers announce.
const Authority = "https://login.sluice.test/tenant"

// Tenant issues made-up access tokens, and verifies them for embedded servers. The zero value is ready.
type Tenant struct{ issued sync.Map }

// Grant describes a token.
type Grant struct {
	User    string // the token's upn claim
	Groups  []string
	Expires time.Time // defaults to one day from now
	Shown   string    // the user name that the server reports; defaults to User
}

// Forge returns a token that no server accepts.
func Forge(g Grant) string {
	if g.Expires.IsZero() {
		g.Expires = time.Now().Add(24 * time.Hour)
	}
	claims, _ := json.Marshal(map[string]any{"tid": "tenant", "oid": "id of " + g.User, "upn": g.User, "groups": g.Groups, "exp": g.Expires.Unix()})
	return "e30." + base64.RawURLEncoding.EncodeToString(claims) + "." + rand.Text()
}

// Issue returns a new valid token.
func (tn *Tenant) Issue(g Grant) string { return tn.Accept(Forge(g), g) }

// Accept makes any text a valid token, and returns it.
func (tn *Tenant) Accept(token string, g Grant) string {
	tn.issued.Store(token, g)
	return token
}

// Revoke makes servers refuse a token.
func (tn *Tenant) Revoke(token string) { tn.issued.Delete(token) }

// Entra returns the option with which a server accepts the tenant's tokens.
func (tn *Tenant) Entra() *sandbox.Entra {
	return &sandbox.Entra{Authority: Authority, Verify: func(token string) string {
		v, _ := tn.issued.Load(token)
		switch g, _ := v.(Grant); {
		case !g.Expires.IsZero() && g.Expires.Unix() <= time.Now().Unix():
			return ""
		case g.Shown != "":
			return g.Shown
		default:
			return g.User
		}
	}}
}

// TokenFeature returns the feature of a LOGIN7 that contains a token.
func TokenFeature(token string) tds.Feature {
	data := binary.LittleEndian.AppendUint32([]byte{0x02}, uint32(2*len(token)))
	for _, u := range utf16.Encode([]rune(token)) {
		data = binary.LittleEndian.AppendUint16(data, u)
	}
	return tds.Feature{ID: tds.FeatureFedAuth, Data: data}
}

// PoolEntraID makes c pool token logins to the given servers.
func PoolEntraID(t *testing.T, c *configs.Config, servers ...*sandbox.Server) {
	t.Helper()
	var certificates []byte
	for _, s := range servers {
		certificates = append(certificates, s.CertificatePEM()...)
	}
	c.Auth.PoolEntraID, c.BackendTLS.Mode, c.BackendTLS.CAFile = true, configs.BackendTLSVerifyFull, filepath.Join(t.TempDir(), "ca.pem")
	if testnet.IsVirtual(t) {
		c.BackendTLS.ServerName = "localhost" // the certificates do not list addresses in memory
	}
	if err := os.WriteFile(c.BackendTLS.CAFile, certificates, 0o600); err != nil {
		t.Fatal(err)
	}
}
