package statement

import "testing"

// A procedure that fails may leave every lock that it has taken. One release then does not end the pin.
func TestFailedProcedureMayLeaveSeveralLocks(t *testing.T) {
	take := func(name string) string { return " EXEC sp_getapplock " + name + ", 'Shared', 'Session'" }
	give := func(name string) string { return " EXEC sp_releaseapplock " + name + ", 'Session'" }
	const head, work = "CREATE PROC p @a sysname, @b sysname AS DECLARE @x sysname, @y sysname", " SELECT * FROM missing"
	j := Judge{Code: newFakeCode(
		[2]string{"one", head + take("@x") + work + give("@x")},
		[2]string{"twice", head + take("'a'") + take("'a'") + work + give("'a'") + give("'a'")},
		[2]string{"locals", head + take("@x") + take("@y") + work + give("@y") + give("@x")},
		[2]string{"parameters", head + take("@a") + take("@b") + work + give("@b") + give("@a")},
		[2]string{"keeps", head + take("@x") + take("@y") + work + give("@y")},
		[2]string{"nested", head + take("@x") + " EXEC one" + give("@x")},
		[2]string{"repeats", head + " EXEC one EXEC one"},
	)}
	for text, several := range map[string]bool{
		"EXEC one": false, "EXEC ('EXEC one')": false, "EXEC twice": true, "EXEC locals": true, "EXEC parameters @v, @w": true,
		"EXEC keeps": true, "EXEC nested": true, "EXEC repeats": true, "EXEC one EXEC one": true, "EXEC one EXEC one EXEC one": true,
		"EXEC ('EXEC locals')": true, "BEGIN TRY EXEC locals END TRY BEGIN CATCH THROW END CATCH": true,
	} {
		call, release := j.Batch(u16(text), true, Settings{}), j.Batch(u16(give("'a'")), true, Settings{})
		var failed, succeeded State
		failed.Apply(&call, Outcome{Errors: true})
		failed.Apply(&release, Outcome{})
		if failed.Pinned() != several {
			t.Errorf("%s, after an error and one release: pinned by %q", text, pinsOf(&failed))
		}
		succeeded.Apply(&call, Outcome{})
		if text == "EXEC keeps" {
			succeeded.Apply(&release, Outcome{})
		}
		if succeeded.Pinned() {
			t.Errorf("%s, without an error: pinned by %q", text, pinsOf(&succeeded))
		}
	}
}
