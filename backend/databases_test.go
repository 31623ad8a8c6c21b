package backend

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// asEdition answers ShareableQuery as a server with the given EngineEdition would.
func asEdition(edition int) tdstest.Step {
	editions := regexp.MustCompile(`'EngineEdition'\) AS int\) IN \((.*?)\)`)
	answer := func(c *tdstest.ServerConn, m tds.Message) []byte {
		switch list := editions.FindStringSubmatch(strings.ReplaceAll(string(m.Payload), "\x00", "")); {
		case list == nil:
			return tdstest.DoneAnswer(c, m)
		case slices.Contains(strings.Split(list[1], ", "), fmt.Sprint(edition)):
			return tdstest.IntRows(1)(c, m)
		}
		return tdstest.IntRows(0)(c, m)
	}
	return tdstest.Serve(map[tds.PacketType]tdstest.Answer{tds.PacketSQLBatch: answer, tds.PacketRPC: answer})
}

func TestOnlyManagedInstanceSharesAfterARedirect(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		edition   int
		database  string // the database that the redirect names
		shareable bool
	}{
		"Managed Instance":    {8, "", true},
		"to another database": {8, "other", false},
		"availability group":  {3, "", false},
		"Azure SQL Database":  {5, "", false},
	} {
		server := tdstest.NewServer(t, tdstest.Script{plain(), tdstest.LoginOK(), asEdition(tt.edition)})
		gateway := tdstest.NewServer(t, tdstest.Script{plain(), redirect(func() (string, int) { return hostPort(t, server) }, tt.database), serveBatches()})
		to, l := target(gateway), login()
		to.ShareDatabases, to.SkipResetCheck, l.Database = true, true, "app1"
		key := Key{User: "u", Database: l.Database}
		ForTransactionPooling(l, &key)
		c, err := Dial(t.Context(), to, l, key)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if c.Answer.Shareable != tt.shareable {
			t.Errorf("%s: shareable is %t, with traits %+v", name, c.Answer.Shareable, c.Answer.Traits)
		}
		c.Close()
	}
}
