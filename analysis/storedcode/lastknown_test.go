package storedcode

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

func TestLastKnownCodeAppliesUntilItChanges(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("other", proc("calm", "RETURN"), proc("opens", opensKey))
		k := r.app("other")
		k.expect("EXEC calm", "", "EXEC opens", "open_key")
		advanceTime(5 * time.Minute)
		r.set(faults{queryDuration: always(time.Second)})
		changes := func(code statement.Code, text string) bool {
			k.Begin(r.lib, k.place, k.login)
			v := statement.Judge{Code: code}.Batch(utf16Of(text), true, statement.Settings{})
			return v.ChangesKnownState() || v.RunsUnknownCode()
		}
		last := LastKnown{&k.Client}
		r.equal("with an overdue check", changes(&k.Client, "EXEC calm"), true)
		r.equal("harmless code", changes(last, "EXEC calm"), false)
		r.equal("code that leaves state", changes(last, "EXEC opens"), true)
		r.equal("unknown code", changes(last, "EXEC new"), true)
		r.lib.Changed("other")
		r.equal("changed code", changes(last, "EXEC calm"), true)
	})
}
