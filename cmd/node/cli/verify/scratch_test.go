package verify

import (
	"bytes"
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// leftovers returns the names of verify's objects in the scratch database.
func leftovers(t *testing.T, s Server) string {
	t.Helper()
	c, err := dial(t.Context(), s.scratch(options()), tds.V74, options().Timeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	r := c.batch("SELECT name FROM sys.objects WHERE name LIKE 'sluice%'")
	if c.err != nil {
		t.Fatal(c.err)
	}
	return r.String()
}

// onBatch runs the callback when the server receives a batch that contains text.
func onBatch(text string, do func()) func(*tds.Message, tds.Version) {
	return func(m *tds.Message, _ tds.Version) {
		if bytes.Contains(m.Payload, tds.AppendUTF16(nil, text)) {
			do()
		}
	}
}

func TestNothingPermanentWithoutScratchDatabase(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	o := options()
	o.ScratchDatabase = ""
	create := regexp.MustCompile(`CREATE (TABLE|PROCEDURE|TRIGGER|USER) (\[[^#]|[^#[])`)
	report, err := Run(t.Context(), relay(t, s, violation{request: func(m *tds.Message, _ tds.Version) {
		if sql := bytes.ReplaceAll(m.Payload, []byte{0}, nil); create.Match(sql) {
			t.Errorf("the server received %q", sql)
		}
	}}), o)
	if err != nil {
		t.Fatal(err)
	}
	skipped := slices.DeleteFunc(report.Results, func(r Result) bool { return r.Status != Skipped || r.Detail != needsScratch })
	if want := len(scratchChecks()) + 2*len(scratchScenarios()); len(skipped) != want {
		t.Errorf("%d results ask for a scratch database, want %d", len(skipped), want)
	}
}

func TestObjectsAreDroppedAfterInterrupt(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	for _, during := range []string{"CREATE TABLE", "CREATE TRIGGER", "INSERT sluice_verify_", "DROP TRIGGER"} {
		ctx, interrupt := context.WithCancel(t.Context())
		_, _ = find(t, "transaction-trigger").execute(ctx, relay(t, s, violation{request: onBatch(during, interrupt)}), options())
		if ctx.Err() == nil {
			t.Errorf("the check sent no %s", during)
		}
		if names := leftovers(t, s); names != "" {
			t.Errorf("left after an interrupt during %s: %s", during, names)
		}
		interrupt()
	}
}

func TestObjectsAreDroppedAfterFailure(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	for want, v := range map[Status]violation{
		Skipped: {request: replaceBatch("CREATE TRIGGER", "EXEC no_such_procedure")},
		Failed:  {response: dropEnv(tds.EnvBeginTransaction)},
	} {
		if r, err := find(t, "transaction-trigger").execute(t.Context(), relay(t, s, v), options()); err != nil || r.Status != want {
			t.Errorf("want %s, got error %v and\n%v", want, err, r)
		}
		if names := leftovers(t, s); names != "" {
			t.Errorf("left after %s: %s", want, names)
		}
	}
}

// The report names the objects that could not be dropped, even if the run was also interrupted.
func TestLeftoversAreReported(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	const drop = "DROP TABLE sluice_verify_"
	_, err := Run(ctx, relay(t, s, violation{request: chain(onBatch(drop, interrupt), replaceBatch(drop, "EXEC no_such_procedure"))}), options())
	if name := leftovers(t, s); err == nil || !strings.HasPrefix(name, "sluice_verify_") || !strings.Contains(err.Error(), "DROP TABLE "+name) {
		t.Errorf("left %q, error %v", name, err)
	}
}

func TestMissingScratchDatabaseStopsTheRun(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	o := options()
	o.ScratchDatabase = "missing"
	if report, err := Run(t.Context(), s, o); err == nil || !strings.Contains(err.Error(), "scratch database") || len(report.Results) > 0 {
		t.Errorf("error %v, report %+v", err, report)
	}
}
