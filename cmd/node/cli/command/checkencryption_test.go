package command

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

const forcesEncryption = "warning: SQL Server forces encryption"

func TestCheckWarnsOfForcedEncryption(t *testing.T) {
	t.Parallel()
	caFile, keyFile := nodetest.CertificateFiles(t)
	certificate, err := tls.LoadX509KeyPair(caFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, encryption := range []sandbox.Encryption{sandbox.EncryptionOn, sandbox.EncryptionRequired} {
		server := nodetest.Server(t, sandbox.Options{Encryption: encryption, Certificate: &certificate})
		forces := encryption == sandbox.EncryptionRequired
		for _, toServer := range []configs.BackendTLSMode{
			configs.BackendTLSOff, configs.BackendTLSLogin, configs.BackendTLSRequired, configs.BackendTLSVerifyFull, configs.BackendTLSStrict,
		} {
			for mode, consequence := range map[configs.TLSMode]string{
				configs.TLSOff: "but tls.mode is off", configs.TLSOn: "", configs.TLSRequired: "",
				configs.TLSOptional: "so with tls.mode optional the node encrypts all clients that support TLS, in every bucket. Drivers such as SqlClient then validate the node's certificate",
			} {
				cfg := nodetest.Config(nodetest.Bucket("b", server, 5))
				cfg.TLS.Mode = mode
				cfg.BackendTLS = configs.BackendTLS{Mode: toServer, CAFile: caFile, ServerName: "localhost"}
				var out strings.Builder
				err := check(t.Context(), cfg, true, false, &out)
				warned := strings.Contains(out.String(), forcesEncryption+" for 1 bucket (b at "+server.Addr().String()+"), "+consequence)
				if warned != (forces && consequence != "") || (err != nil) != (forces && toServer == configs.BackendTLSOff) {
					t.Errorf("forced %v, backend_tls.mode %s, tls.mode %s: %v\n%s", forces, toServer, mode, err, &out)
				}
			}
		}
	}
}

func TestForcedEncryptionIsOneWarning(t *testing.T) {
	t.Parallel()
	forcing := nodetest.Server(t, sandbox.Options{Encryption: sandbox.EncryptionRequired})
	cfg := nodetest.Config(nodetest.Bucket("other", nodetest.Server(t, sandbox.Options{}), 5))
	for i := range 120 {
		cfg.Buckets = append(cfg.Buckets, nodetest.Bucket(fmt.Sprint("b", i), forcing, 5))
	}
	cfg.TLS.Mode = configs.TLSOptional
	cfg.BackendTLS.Mode = configs.BackendTLSRequired
	var out strings.Builder
	err := check(t.Context(), cfg, true, false, &out)
	want := fmt.Sprintf("%s for 120 buckets (b0 at %[2]s, b1 at %[2]s, b2 at %[2]s and 117 more)", forcesEncryption, forcing.Addr())
	if text := out.String(); err != nil || strings.Count(text, forcesEncryption) != 1 || !strings.HasPrefix(text, want) {
		t.Errorf("%v\n%s", err, text)
	}
}
