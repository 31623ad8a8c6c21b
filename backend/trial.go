package backend

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Try sends one kind of the node's own requests on a new connection, for the
// "sluice verify" command. It describes what a node would conclude from the
// responses. The connection must be closed afterwards.
func (c *Conn) Try(ctx context.Context, kind roundtrip.Kind, timings *roundtrip.Timings) (finding string, err error) {
	c.timings = timings
	switch kind {
	case roundtrip.Cleanup:
		return "", c.tryCleanup(ctx)
	case roundtrip.ResetCheck:
		return c.tryResetCheck(ctx)
	case roundtrip.Traits:
		var t Traits
		err := c.probeTraits(&t)
		return t.describe(), err
	case roundtrip.ReadOnly:
		return c.tryBooleanQuery(ctx, kind, updateabilityQuery, "the database is read-only", "the database is writable")
	case roundtrip.DatabaseState:
		return "", c.tryDatabaseState(ctx)
	case roundtrip.CodeSurvey:
		return c.trySurvey(ctx)
	case roundtrip.Sharing:
		return c.tryBooleanQuery(ctx, kind, ShareableQuery, "pool.share_databases applies to this login", "pool.share_databases does not apply to this login")
	}
	return "", roundtrip.ErrNoTrial
}

// tryCleanup cleans the connection as a node does: if the batch is refused, it
// probes the server's traits and tries again.
func (c *Conn) tryCleanup(ctx context.Context) error {
	err := c.Clean(ctx)
	if _, ask := c.behaviorCache.traitsFor(c.Answer, false); err == nil || !ask {
		return err
	}
	if err := c.probeTraits(&c.Answer.Traits); err != nil {
		return err
	}
	return c.Clean(ctx)
}

func (c *Conn) tryResetCheck(ctx context.Context) (string, error) {
	switch f := c.checkIsolation(ctx); {
	case f.err != nil:
		return "", f.err
	case f.Failure != "":
		return "", errors.New(f.Failure)
	case f.Cleaned != "":
		return "Sluice's cleanup clears what a reset keeps: " + f.Cleaned, nil
	}
	return "", nil
}

// tryBooleanQuery runs a query that must return 0 or 1.
func (c *Conn) tryBooleanQuery(ctx context.Context, kind roundtrip.Kind, text, ifYes, ifNo string) (string, error) {
	switch r, err := c.runBatch(ctx, kind, text); {
	case err != nil:
		return "", err
	case r.firstError != nil:
		return "", r.firstError
	case r.isTrue():
		return ifYes, nil
	case len(r.rows) != 1 || r.rows[0] != "0":
		return "", fmt.Errorf("got %q, expected 0 or 1", r.rows)
	}
	return ifNo, nil
}

func (t Traits) describe() string {
	var found []string
	for _, d := range []struct {
		has  bool
		text string
	}{
		{t.Silent, "transactions are not announced"},
		{t.Uncounted, "no @@TRANCOUNT"},
		{t.OneLevel, "one isolation level"},
		{t.Contextless, "no CONTEXT_INFO"},
		{t.Keyless, "no symmetric keys"},
		{t.Seedless, "RAND cannot be seeded"},
		{t.Keeps, "a reset keeps CONTEXT_INFO"},
		{t.Lasting, "SET outlasts an RPC"},
		{t.LastingInside, "SET outlasts dynamic SQL"},
	} {
		if d.has {
			found = append(found, d.text)
		}
	}
	return strings.Join(found, "; ")
}
