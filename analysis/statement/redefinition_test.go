package statement

import "testing"

func TestCodeThatARequestChangesAndRuns(t *testing.T) {
	const (
		opens   = "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"
		key     = "open_key symmetric key k"
		unknown = "unseen_code " + changedAndCalled
		restore = " EXEC ('ALTER PROC p AS RETURN')"
	)
	code := newFakeCode(
		[2]string{"p", "CREATE PROC p AS RETURN"},
		[2]string{"opener", "CREATE PROC opener AS " + opens},
		[2]string{"on keyed", "CREATE TRIGGER g ON keyed AFTER INSERT, DELETE AS " + opens},
		[2]string{"deploy", "CREATE PROC deploy AS EXEC ('ALTER PROC p AS " + opens + "')"},
		[2]string{"renamer", "CREATE PROC renamer @n sysname AS EXEC sp_rename @n, 'p'"},
		[2]string{"reporter", "CREATE PROC reporter @n sysname AS EXEC ('CREATE VIEW v' + @n + ' AS SELECT a FROM t') INSERT t VALUES (1) EXEC p"},
	)
	code.modules["t"], code.modules["keyed"] = Missing(), Missing()
	for text, want := range map[string]string{
		"EXEC ('ALTER PROC p AS " + opens + "') EXEC p" + restore:                              key,
		"EXEC sp_executesql N'ALTER PROC p AS " + opens + "' EXEC ('EXEC p')":                  key,
		"DECLARE @s nvarchar(99) = 'ALTER PROC p AS " + opens + "' EXEC (@s) EXEC p":           key,
		"EXEC ('ALTER PROC p AS SET CONTEXT_INFO 0x04') EXEC p" + restore:                      "unknown CONTEXT_INFO",
		"EXEC ('ALTER PROC p AS EXEC opener') EXEC p" + restore:                                key,
		"EXEC ('CREATE TRIGGER n ON t AFTER DELETE AS " + opens + "') DELETE t DROP TRIGGER n": key,
		"EXEC ('ALTER VIEW v AS SELECT a FROM keyed') DELETE v":                                key,
		"EXEC deploy EXEC p": key,
		"EXEC sp_rename 'p', 'old' EXEC sp_rename 'dbo.opener', 'p' EXEC p":                 key,
		"EXEC sp_rename 'keyed', 't' DELETE t":                                              key,
		"DROP SYNONYM s CREATE SYNONYM s FOR dbo.keyed DELETE s":                            key,
		"ALTER SCHEMA dbo TRANSFER OBJECT::staging.opener EXEC p":                           key,
		"ALTER TABLE keyed ADD FOREIGN KEY (a) REFERENCES t (a) ON DELETE CASCADE DELETE t": key,
		"EXEC sp_rename @old, 'p' EXEC p":                                                   unknown,
		"EXEC renamer 'opener' EXEC p":                                                      unknown,
		"EXEC ('ALTER PROC p AS EXEC ' + @name) EXEC p":                                     unknown + " | unseen_code dynamic SQL",

		"EXEC ('ALTER PROC p AS " + opens + "') SELECT a FROM t": "",
		"EXEC ('ALTER PROC p AS SELECT 1') EXEC p DELETE t":      "",
		"EXEC sp_rename 't', 'old' DELETE old EXEC p":            "",
		"EXEC sp_rename @column, 'b', 'COLUMN' EXEC p":           "",
		"EXEC p EXEC renamer 't'":                                "",
		"EXEC reporter 'x' EXEC reporter 'y'":                    "",
	} {
		v := Judge{Code: code}.Batch(u16(text), true, Settings{})
		if got := formatVerdict(&v, 0); got != want {
			t.Errorf("%s\n got: %s\nwant: %s", text, got, want)
		}
	}
	v := Judge{Code: code}.Batch(u16("EXEC ('ALTER VIEW v AS SELECT HOST_NAME() h') SELECT h FROM v"), true, Settings{})
	if v.LoginValues() != LoginHostName {
		t.Errorf("a changed view reads %v", v.LoginValues())
	}
}
