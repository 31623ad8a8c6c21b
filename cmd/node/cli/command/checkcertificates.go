package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/routing/directory"
)

const (
	// certificateTimeout limits checkCertificates to a part of upgrade.StartTimeout, however many servers are down.
	certificateTimeout = 10 * time.Second
	// concurrentHandshakes is how many buckets checkCertificates tests at a time.
	concurrentHandshakes = 512
)

// checkCertificates fails if a server responds with a certificate that a node would not accept. A server that is
// down passes.
func checkCertificates(ctx context.Context, cfg *configs.Config) error {
	ctx, cancel := context.WithTimeout(ctx, certificateTimeout)
	defer cancel()
	buckets := cfg.EffectiveBuckets()
	errs := make([]error, len(buckets))
	var ofDirectory error
	var all sync.WaitGroup
	all.Go(func() { ofDirectory = directory.CheckCertificate(ctx, cfg) })
	running := make(chan struct{}, concurrentHandshakes)
	for i, b := range buckets {
		running <- struct{}{}
		all.Go(func() {
			defer func() { <-running }()
			errs[i] = node.TryCertificates(ctx, cfg, b)
		})
	}
	all.Wait()
	i := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	if i < 0 {
		return ofDirectory
	}
	return errors.Join(fmt.Errorf("bucket %s: %w\n%s", buckets[i].ID, errs[i], certificateSteps(buckets, errs)), ofDirectory)
}

// certificateSteps returns the lines to add for the buckets whose error is a rejected certificate, or "" if there are
// none. It names all of those buckets. The lines are also valid for version 0.19.0.
func certificateSteps(buckets []configs.EffectiveBucket, errs []error) string {
	var ids []string
	var hint string
	for i, b := range buckets {
		if !node.RejectsCertificate(errs[i]) {
			continue
		}
		ids = append(ids, b.ID)
		if hint == "" {
			hint = rds.CertificateHint(b.Host, errs[i])
		}
	}
	if len(ids) == 0 {
		return ""
	}
	if hint != "" {
		hint = " (" + hint + ")"
	}
	return fmt.Sprintf(`the server's certificate was not accepted for %s: %s
  To validate it, save the certificate of its CA%s, and add to the backend_tls section of proxy.yaml:
    ca_file: FILE
  If the certificate has another name than the bucket's host, also add to the bucket:
    backend_tls: {server_name: NAME}
  Or skip the validation, as a self-signed certificate requires, by adding to the bucket:
    backend_tls: {mode: required}`, plural.Count(len(ids), "bucket"), strings.Join(ids, ", "), hint)
}
