package node

import (
	"encoding/json"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
)

// Every warning is also sent in the exact format of 0.3.1. A warning from 0.3.1 counts as a single refusal.
func TestReleasedPasswordWarning(t *testing.T) {
	const released = `{"user":"app","database":"acme","hint":7,"bucket":"b1"}`
	var r revocation
	if err := json.Unmarshal([]byte(released), &r); err != nil || r != (revocation{bucket.Revoked{User: "app", Database: "acme", Hint: 7}, "b1"}) {
		t.Fatalf("got %+v, %v", r, err)
	}
	for _, r.Everywhere = range []bool{false, true} {
		versions := r.messagesByTopic()
		if got, err := json.Marshal(versions["revoked.v1"]); err != nil || string(got) != released {
			t.Errorf("version 1 is %s, %v", got, err)
		}
		if v2, sent := versions["revoked.v2"]; sent != r.Everywhere || sent && v2 != r {
			t.Errorf("version 2 of %+v is %+v", r, v2)
		}
	}
}
