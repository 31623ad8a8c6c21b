package nodetest

import (
	"net"
	"net/url"
	"os"
	"strings"
	"testing"
)

// ExternalVariable names the environment variable with the server of `make external`.
const ExternalVariable = "SLUICE_TEST_SERVER"

// External returns the DSN in ExternalVariable, with a port. scripts/drivers/README.md
// describes its format.
func External(t testing.TB) *url.URL {
	t.Helper()
	u, err := url.Parse(os.Getenv(ExternalVariable))
	if err != nil || u.Scheme != "tds" || u.Hostname() == "" || u.User.Username() == "" || strings.TrimPrefix(u.Path, "/") == "" {
		t.Fatalf("%s must have the form tds://USER:PASSWORD@HOST:PORT/DATABASE", ExternalVariable) // err can contain the password
	}
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), "1433")
	}
	return u
}
