package storedcode

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

func TestServerConfirmsTablesIfTheSourceListIsLate(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.lookupTime = time.Minute
		r.read("SELECT a FROM t").expect("a table", readonly.None)
		for _, text := range []string{"SELECT a FROM t, locking", "SELECT a FROM computed", "SELECT dbo.locks()"} {
			k := r.read(text)
			k.expect(text, readonly.CodeUnconfirmed)
			k.reads.Refuted()
			k.expect(text, readonly.CodeNotYetRead)
		}
	})
}

func TestSourceListInUseNeverExpires(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.lookupTime = confirmTablesAfter / 2
		r.read("SELECT a FROM t").expect("the first read", readonly.None)
		advanceTime(time.Second)
		r.read("SELECT a FROM t").expect("after the first check", readonly.None)
		before := r.lookups.Load()
		for i := range 25 {
			advanceTime(5 * time.Second)
			k := &readTransaction{rig: r}
			if check := k.Request(k.analyze("SELECT a FROM t"), true); check != nil { // as after any idle period
				check.Wait(time.Now().Add(MaxWait), nil)
			}
			k.read("SELECT a FROM t")
			if o, confirm := k.CheckReads(&k.reads); o != readonly.None || confirm != "" {
				t.Fatalf("read %d: %q", i, o)
			}
		}
		advanceTime(10 * uncheckedLifetime)
		if n := r.lookups.Load() - before; n != 2 {
			t.Errorf("%d renewals, want 2", n)
		}
	})
}
