package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
)

const (
	// loginTestTimeout limits one test of a bucket's login.
	loginTestTimeout = 4 * time.Second
	// maxLoginWarnings is the number of buckets that testChangedLogins names.
	maxLoginWarnings = 10
)

// testChangedLogins tries the logins that were applied although tryNewLogins could not test them. It returns warnings
// about those that the server has not accepted. The next reload tests those again.
func (n *Node) testChangedLogins() []string {
	ctx, cancel := context.WithTimeout(n.runCtx, loginTestTimeout)
	defer cancel()
	cfg, buckets := n.config(), n.bucketList()
	warnings := make([]string, len(buckets))
	var tests sync.WaitGroup
	for i, rb := range buckets {
		b, ok := cfg.Bucket(rb.ID)
		if !ok || !rb.pool.loginChanged.Swap(false) {
			continue
		}
		tests.Go(func() {
			if err := rb.pool.code.TestLogin(ctx, firstDatabase(b)); err != nil && !errors.Is(err, storedcode.ErrNoBucketLogin) {
				rb.pool.loginChanged.Store(true)
				warnings[i] = loginWarning(rb.ID, err)
			}
		})
	}
	tests.Wait()
	warnings = slices.DeleteFunc(warnings, func(w string) bool { return w == "" })
	if more := len(warnings) - maxLoginWarnings; more > 0 {
		return append(warnings[:maxLoginWarnings], fmt.Sprintf("the changed logins of %d more buckets were rejected or not tested; run sluice check --connect", more))
	}
	return warnings
}

// loginWarning says what to do after the test of a bucket's login has failed.
func loginWarning(bucketID string, err error) string {
	switch {
	case errors.Is(err, storedcode.ErrCredentials):
		return fmt.Sprintf("bucket %s: the server rejects the bucket's changed login, which inspection and lookups need, so the pool can stall; "+
			"correct the login on the server or in the bucket's entry, and then reload again immediately (%v)", bucketID, err)
	case errors.Is(err, storedcode.ErrDatabase), errors.Is(err, storedcode.ErrLoginFailed):
		return fmt.Sprintf("bucket %s: the server refuses the bucket's changed login; correct the cause, and then reload again (%v)", bucketID, err)
	}
	return fmt.Sprintf("bucket %s: the bucket's changed login was not tested; run sluice check --connect (%v)", bucketID, err)
}
