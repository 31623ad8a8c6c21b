package command

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
	"sluice.internal/sluice.git/internal/plural"
)

// certificateSteps returns the lines to add for the buckets whose error is a rejected certificate, or "" if there are
// none. It names all of those buckets, and only the settings that can help one of them.
func certificateSteps(buckets []configs.EffectiveBucket, errs []error) string {
	var ids []string
	var caStep, nameStep string
	for i, b := range buckets {
		if !node.RejectsCertificate(errs[i]) {
			continue
		}
		ids = append(ids, b.ID)
		unknownCA, wrongName := backend.CertificateFaults(errs[i])
		if unknownCA && caStep == "" {
			caStep = describeCAStep(b, errs[i])
		}
		if wrongName {
			nameStep = `
  If the certificate has another name than the bucket's host, add to the bucket:
    backend_tls: {server_name: NAME}`
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf(`the server's certificate was not accepted for %s: %s%s%s
  To skip the validation instead, add to the bucket:
    backend_tls: {mode: required}`, plural.Count(len(ids), "bucket"), strings.Join(ids, ", "), caStep, nameStep)
}

func describeCAStep(b configs.EffectiveBucket, err error) string {
	hint := rds.CertificateHint(b.Host, err)
	if hint != "" {
		hint = " (" + hint + ")"
	}
	if b.BackendTLS.CAFile != "" {
		return "\n  To validate it, append the certificate of its CA" + hint + " to " + b.BackendTLS.CAFile + "."
	}
	return "\n  To validate it, save the certificate of its CA" + hint + ", and add to the backend_tls section of proxy.yaml:\n    ca_file: FILE"
}
