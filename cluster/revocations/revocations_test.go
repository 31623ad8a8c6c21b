package revocations

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cluster/fleet"
)

func TestWarningsHaveTheReleasedFormat(t *testing.T) {
	for confirmed, want := range map[bool]string{
		false: `revoked.v1 {"user":"app","database":"acme","hint":7,"bucket":"b1"}`,
		true:  `revoked.v2 {"user":"app","database":"acme","hint":7,"everywhere":true,"bucket":"b1"}`,
	} {
		var sent []string
		r := Relay{Workers: new(sync.WaitGroup), Log: slog.New(slog.DiscardHandler)}
		r.CallAll = func(_ context.Context, topic string, payload []byte) []fleet.Result {
			sent = append(sent, topic+" "+string(payload))
			return nil
		}
		r.Announce("b1", bucket.Revoked{User: "app", Database: "acme", Hint: 7, Everywhere: confirmed})
		r.Workers.Wait()
		if !slices.Equal(sent, []string{want}) {
			t.Errorf("the calls are %q, want %q", sent, want)
		}
	}
}
