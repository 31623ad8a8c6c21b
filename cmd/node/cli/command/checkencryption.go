package command

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/plural"
)

// maxNamedBuckets is how many buckets a warning about many of them names without --verbose.
const maxNamedBuckets = 3

// forcedEncryptionWarnings returns one warning for all buckets whose servers force encryption, or none. tried has an
// element for each bucket.
func forcedEncryptionWarnings(t configs.TLS, buckets []configs.EffectiveBucket, tried []node.Trial, verbose bool) []string {
	var servers []string
	for i, b := range buckets {
		if tried[i].ForcesEncryption {
			servers = append(servers, b.ID+" at "+b.Addr())
		}
	}
	if len(servers) == 0 {
		return nil
	}
	names := plural.List(servers, maxNamedBuckets)
	if verbose {
		names = strings.Join(servers, ", ")
	}
	text := fmt.Sprintf("SQL Server forces encryption for %s (%s)", plural.Count(len(servers), "bucket"), names)
	if t.Mode == configs.TLSOff {
		return []string{text + ", but tls.mode is off, so clients exchange passwords, SQL and rows with the node unencrypted; remove that key"}
	}
	certificate := "tls.cert_file must then be one that they trust"
	if t.CertFile == "" {
		certificate = "they reject the self-signed one, so set tls.cert_file to one that they trust, as in docs/security.md"
	}
	return []string{text + ", so with tls.mode optional the node encrypts all clients that support TLS, in every bucket. " +
		"Drivers such as SqlClient then validate the node's certificate even with Encrypt=False: " + certificate + ". " +
		`These servers' clients without TLS are refused; to admit them unencrypted, add to the tls section of proxy.yaml: mode: "on"`}
}
