package command

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// maxNamedBuckets is how many buckets a warning about many of them names without --verbose.
const maxNamedBuckets = 3

// allowsClearText reports whether a client that supports TLS can leave its requests unencrypted.
func allowsClearText(mode configs.TLSMode) bool {
	return mode == configs.TLSOff || mode == configs.TLSOptional
}

// forcedEncryptionWarnings returns one warning for all buckets whose servers force encryption, or none. forced has an
// element for each bucket.
func forcedEncryptionWarnings(mode configs.TLSMode, buckets []configs.EffectiveBucket, forced []bool, verbose bool) []string {
	var ids []string
	for i, b := range buckets {
		if forced[i] {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	names := strings.Join(ids, ", ")
	if more := len(ids) - maxNamedBuckets; more > 0 && !verbose {
		names = fmt.Sprintf("%s and %d more", strings.Join(ids[:maxNamedBuckets], ", "), more)
	}
	return []string{fmt.Sprintf("SQL Server forces encryption for %s (%s), but tls.mode is %s, so clients that do not request encryption "+
		"would exchange SQL and rows with the node unencrypted; set tls.mode to required before they connect, as in docs/security.md",
		plural(len(ids), "bucket"), names, mode)}
}
