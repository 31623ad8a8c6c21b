package codeevents

import (
	"encoding/json"
	"slices"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
)

func TestMessagesInAMixedFleet(t *testing.T) {
	whole := func(database string) bucketChange { return bucketChange{"b", storedcode.Change{Database: database}} }
	named := func(database string, o statement.ObjectChange) bucketChange {
		return bucketChange{"b", storedcode.Change{Database: database, Named: true, Object: o}}
	}
	table := statement.ObjectChange{Schema: "s", Name: "t", Removes: true}
	plain := named("x", statement.ObjectChange{})
	sent, err := json.Marshal(newMessage([]bucketChange{plain, named("y", table), whole("y"), named("x", table)}))
	if err != nil {
		t.Fatal(err)
	}
	var older struct{ Databases map[string][]string }
	if err := json.Unmarshal(sent, &older); err != nil || !slices.Equal(older.Databases["b"], []string{"x", "y"}) {
		t.Errorf("an older node reads %v: %v", older, err)
	}
	for _, c := range []struct {
		payload string
		want    []bucketChange
	}{
		{string(sent), []bucketChange{plain, named("x", table), whole("y")}},
		{`{"databases":{"b":["x"]}}`, []bucketChange{whole("x")}},
		{`{"databases":{"b":["x"]},"version":3,"objects":{"b":{"x":[{}]}}}`, []bucketChange{whole("x")}},
	} {
		var m message
		if err := json.Unmarshal([]byte(c.payload), &m); err != nil || !slices.Equal(m.changes(), c.want) {
			t.Errorf("%s: %v: %v", c.payload, m.changes(), err)
		}
	}
}
