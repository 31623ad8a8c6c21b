package vacate

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"sluice.internal/sluice.git/cluster/fleet"
)

type noRecipients struct{ Network }

func (noRecipients) Recipients() []fleet.Recipient { return nil }

func TestOnlyTheAnnouncerAllowsReuse(t *testing.T) {
	for field, want := range map[string]bool{``: false, `,"reuse":true`: true} {
		synctest.Test(t, func(t *testing.T) {
			var got Target
			r := New(noRecipients{}, func(target Target, _ <-chan struct{}) func() bool {
				got = target
				return func() bool { return true }
			}, slog.New(slog.DiscardHandler))
			defer r.Close()
			_, err := fleet.JSONHandler(r.Receive)(t.Context(), "a", []byte(`{"items":[{"id":1,"state":"running","bucket":"b","address":"s:1","login":"u"`+field+`}]}`))
			if err != nil || got.Login != "u" || got.Reuse != want {
				t.Errorf("%q: %+v, %v", field, got, err)
			}
		})
	}
}
