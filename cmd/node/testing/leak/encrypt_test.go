package leak

import (
	"crypto/tls"
	"net/url"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func TestEncryptingRelay(t *testing.T) {
	certFile, keyFile := nodetest.CertificateFiles(t)
	otherCert, _ := nodetest.CertificateFiles(t)
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	o := sandbox.Options{Encryption: sandbox.EncryptionRequired, Certificate: &cert}
	replica := nodetest.Server(t, o)
	o.ReadOnlyRouting = replica.Addr().String()
	gateway := nodetest.Server(t, o).Addr().String()
	for query, accepted := range map[string]bool{
		"encrypt=on": true,
		"encrypt=on&certname=localhost&cert=" + url.QueryEscape(certFile):     true,
		"encrypt=strict&certname=localhost&cert=" + url.QueryEscape(certFile): true,
		"encrypt=on&certname=localhost&cert=" + url.QueryEscape(otherCert):    false,
	} {
		before := replica.Stats().TotalLogins
		s := side{addr: testserver.Unencrypted(t, &url.URL{Host: gateway, RawQuery: query})}
		err := s.connect(tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1", TypeFlags: tds.LoginReadOnlyIntent})
		if err == nil {
			_, err = s.client.Query("SELECT 1")
			_ = s.client.Close()
		}
		if redirected := replica.Stats().TotalLogins > before; (err == nil) != accepted || redirected != accepted {
			t.Errorf("%s: error %v, redirected %v", query, err, redirected)
		}
	}
}
