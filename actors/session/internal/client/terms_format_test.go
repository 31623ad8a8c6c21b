package client

import (
	"encoding/json"
	"testing"
)

// The JSON form of a login must stay compatible, because nodes of different
// releases send it to each other before a pause ends.
func TestLoginFormatOfEarlierReleases(t *testing.T) {
	type released struct {
		Bucket, User, Database, App, Server string
		ReadOnly                            bool
		Address                             string
	}
	old := released{User: "bob@CORP.TEST", Database: "app1"}
	sent, _ := json.Marshal(old)
	var current Client
	if err := json.Unmarshal(sent, &current); err != nil {
		t.Fatal(err)
	}
	if again, _ := json.Marshal(current); string(again) != string(sent) {
		t.Errorf("a login without an alias is %s, and was %s", again, sent)
	}
	current.UserAlias = `CORP\bob`
	sent, _ = json.Marshal(current)
	var received released
	if err := json.Unmarshal(sent, &received); err != nil || received != old {
		t.Errorf("an older node reads %+v: %v", received, err)
	}
}
