package backend

import (
	"context"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// An acknowledged reset proves little on some servers. Babelfish keeps IMPLICIT_TRANSACTIONS after
// SET ANSI_DEFAULTS ON, and if PARSEONLY survives a reset it accepts a cleanup without running it. On
// such servers, each cleanup ends with a query that must return the same values as after the login.

// loginStateQuery is the query that verifies a cleanup. Its last statement leaves @@ROWCOUNT at 0.
const loginStateQuery = "SELECT @@OPTIONS SELECT @@TRANCOUNT SELECT DB_NAME() " + noOpBatch

// needsResetVerification reports whether each cleanup of c must end with loginStateQuery. That is
// necessary if clients share c and the server may keep state at a reset. Session pooling does not
// probe the server's Traits, so it goes by the result of the reset check.
func (c *Conn) needsResetVerification() bool {
	if c.SingleClient() || c.Answer.Traits.Uncounted {
		return false
	}
	return c.Answer.Traits.Keeps || !c.Key.Transaction && !c.resetProven && !c.Answer.Recovers()
}

// recordLoginState runs loginStateQuery on a new connection, and saves the values for
// VerifyCleanup. It does nothing if the connection's resets need no verification. It returns false
// if the connection has failed.
func (c *Conn) recordLoginState(ctx context.Context, t *Target) bool {
	if !c.isPooled(t) || !c.needsResetVerification() {
		return true
	}
	r, err := c.runBatch(ctx, roundtrip.Cleanup, loginStateQuery)
	c.loginState = strings.Join(r.rows, ", ")
	return err == nil
}

// VerifiesResets reports whether a reset of c must be verified. If so, the caller must send
// CleanupBatch and pass the response to VerifyCleanup before another client uses c.
func (c *Conn) VerifiesResets() bool { return c.loginState != "" }

// CleanupBatch returns the batch that restores the login state when it is sent with a reset.
func (c *Conn) CleanupBatch() string { return c.withVerification(c.Answer.cleanupBatch()) }

func (c *Conn) withVerification(cleanup string) string {
	if !c.VerifiesResets() {
		return cleanup
	}
	return cleanup + " " + loginStateQuery
}

// VerifyCleanup returns ErrKept unless the response to CleanupBatch shows exactly the login state.
func (c *Conn) VerifyCleanup(response []byte) error {
	version, _ := c.Answer.columnEncryption()
	switch rows, err := tds.Texts(response, c.Version, version > 0); {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrKept, err)
	case strings.Join(rows, ", ") != c.loginState:
		return fmt.Errorf("%w: @@OPTIONS, @@TRANCOUNT and DB_NAME() are %q instead of %q", ErrKept, strings.Join(rows, ", "), c.loginState)
	}
	return nil
}
