package leak

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

var accentSchema = []string{
	"CREATE TABLE Preços (n int)",
	"CREATE TABLE changes (n int, host nvarchar(128))",
	"CREATE TRIGGER note_host ON Preços AFTER INSERT AS INSERT changes SELECT n, HOST_NAME() FROM inserted",
}

// In an accent-insensitive database, a trigger stores the client's host name however the client spells
// its table. Releases work too, so the node's catalog queries have no collation conflict with master.
func TestAccentInsensitiveDatabase(t *testing.T) {
	markAsVariant(t)
	needsOwnDatabases(t)
	for _, m := range []commitMode{implicitMode("implicit", tds.V74), implicitMode("implicit-71", tds.V71)} {
		t.Run(m.name, func(t *testing.T) {
			x := &trial{databaseOptions: " COLLATE Latin1_General_CI_AI", extraSchema: accentSchema, readsHostName: true}
			if !external() {
				x.server = accentInsensitiveServer(t)
			}
			s := newScarcePool(t, m, x)
			s.run(inBatches("view", "SELECT MAX(v) FROM plain_view"), s.awaitRelease)
			s.checkAudit("Preços")
			t.Run("without the accent", func(t *testing.T) {
				if external() && s.ignoresCollation() {
					t.Skip("this server has ignored the database's collation")
				}
				inner := *s
				inner.t = t
				inner.checkAudit("Precos")
			})
		})
	}
}

// ignoresCollation reports whether the database's collation distinguishes an accented letter from a plain one.
func (s *scarcePool) ignoresCollation() bool {
	r, err := s.client.sides[1].client.Query("SELECT 1 WHERE N'ç' = N'c'")
	return err == nil && r.Err() == nil && r.Rows == 0
}

// checkAudit lets each neighbor insert a row, and compares what the trigger has stored.
func (s *scarcePool) checkAudit(table string) {
	for i, p := range s.neighbors {
		err := p.sendAll(batches(fmt.Sprintf("INSERT %s VALUES (%d) IF @@TRANCOUNT > 0 COMMIT", table, i)))
		s.check(table, cmp.Or(err, p.serverError))
	}
	s.check(table, s.client.sendAll(batches("SELECT n, host FROM changes ORDER BY n, host")))
}

// accentInsensitiveServer returns an embedded server behind a relay that imitates the collation for
// the one table that matters.
func accentInsensitiveServer(t *testing.T) *url.URL {
	accents := strings.NewReplacer(string(tds.AppendUTF16(nil, "recos")), string(tds.AppendUTF16(nil, "reços")))
	addr := testserver.Relay(t, nodetest.Server(t, sandbox.Options{}).Addr().String(), func() (_, _ testserver.Filter) {
		return accents.Replace, strings.Clone
	})
	return &url.URL{Host: addr, User: url.UserPassword(nodetest.User, nodetest.Password), RawQuery: "encrypt=off"}
}
