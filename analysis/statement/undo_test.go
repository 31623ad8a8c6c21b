package statement

import (
	"strings"
	"testing"
)

// State that is ended on every path does not pin, even if its name is unknown.
func TestStateEndedOnAllPaths(t *testing.T) {
	words := strings.NewReplacer(
		"TAKE", "EXEC @r = sp_getapplock @name, 'Exclusive', 'Session', 0", "GIVE", "EXEC sp_releaseapplock @name, 'Session'",
		"WORK", "UPDATE t SET n = 1;", "TRY{", "BEGIN TRY ", "}CATCH{", " END TRY BEGIN CATCH ", "}END", " END CATCH",
		"OPENKEY", "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c")
	for text, pins := range map[string]bool{
		"TAKE WORK GIVE":                  false,
		"IF @x = 1 BEGIN TAKE GIVE END":   false,
		"TAKE IF @x = 1 GIVE":             true,
		"TAKE IF @x = 1 BEGIN GIVE END":   true,
		"TAKE IF @x = 1 RETURN GIVE":      true,
		"IF @x = 0 RETURN TAKE TAKE GIVE": true,

		"TAKE IF @r < 0 RETURN WORK GIVE":                                 false,
		"TAKE IF (@R NOT IN (0, 1)) BEGIN PRINT 'busy' RETURN 1 END GIVE": false,
		"TAKE IF @r >= 0 BEGIN WORK GIVE END":                             false,
		"TAKE IF @r >= 0 GIVE":                                            false,
		"TAKE IF @r < 0 PRINT 'busy' ELSE BEGIN WORK GIVE END":            false,
		"TAKE IF @r >= 0 BEGIN WORK END ELSE RETURN GIVE":                 false,
		"TAKE IF @r >= 0 RETURN GIVE":                                     true,
		"TAKE IF @r < 0 GIVE":                                             true,
		"TAKE IF @r <> 0 RETURN GIVE":                                     true, // status 1 means granted after a wait
		"TAKE IF @r < 0 OR @x = 1 RETURN GIVE":                            true,
		"TAKE IF @x < 0 RETURN GIVE":                                      true,
		"TAKE SET @r = -1 IF @r < 0 RETURN GIVE":                          true,
		"TAKE IF @r < 0 RETURN IF @x = 1 RETURN GIVE":                     true,
		"TAKE IF @r < 0 IF @x = 1 PRINT 'a' ELSE GIVE":                    true,
		"TAKE IF @r >= 0 IF @x = 1 GIVE":                                  true,
		"TAKE TAKE IF @r < 0 RETURN GIVE GIVE":                            true,

		"TRY{TAKE WORK GIVE}CATCH{GIVE}END":                                       false,
		"TAKE IF @r < 0 RETURN TRY{WORK GIVE RETURN}CATCH{GIVE}END":               false,
		"TRY{TAKE WORK GIVE}CATCH{ROLLBACK; THROW}END":                            false,
		"TRY{TRY{TAKE GIVE}CATCH{THROW}END}CATCH{GIVE}END":                        false,
		"TRY{EXEC paired}CATCH{THROW}END":                                         false,
		"TRY{EXEC ('DECLARE c CURSOR FOR SELECT 1 DEALLOCATE c')}CATCH{THROW}END": false,
		"TRY{EXEC ('DECLARE c CURSOR FOR SELECT 1 DEALLOCATE c')}CATCH{}END":      true,
		"TRY{EXEC paired}CATCH{}END":                                              true,
		"TRY{TAKE WORK GIVE}CATCH{SELECT 1 THROW}END":                             true, // THROW is a column alias here
		"TRY{TAKE WORK GIVE}CATCH{IF @x = 1 THROW}END":                            true,
		"TRY{TAKE WORK GIVE}CATCH{IF @x = 1 RETURN GIVE}END":                      true,
		"TRY{TAKE WORK}CATCH{GIVE}END":                                            true,
		"TRY{TAKE IF @x = 1 RETURN GIVE}CATCH{GIVE}END":                           true,
		"TAKE IF @x = 1 TRY{GIVE}CATCH{GIVE}END":                                  true,
		"TRY{TRY{TAKE GIVE}CATCH{THROW}END}CATCH{}END":                            true,
		"TRY{TAKE GIVE}CATCH{}END TRY{WORK}CATCH{THROW}END":                       true,

		"IF @x = 1 EXEC paired": false,
		"WHILE @x = 1 BEGIN TAKE IF @r < 0 CONTINUE WORK GIVE END": false,
		"IF @x = 0 RETURN WHILE @x = 1 TAKE GIVE":                  true,
		"IF @x = 0 RETURN WHILE @x = 1 BEGIN TAKE END GIVE":        true,
		"IF @x = 1 BEGIN EXEC take WORK EXEC give END":             false,
		"IF @x = 1 BEGIN EXEC take EXEC take EXEC give END":        true,

		"IF @x = 0 RETURN OPENKEY OPEN SYMMETRIC KEY j DECRYPTION BY CERTIFICATE c CLOSE ALL SYMMETRIC KEYS": false,
		"IF @x = 0 RETURN OPEN MASTER KEY DECRYPTION BY PASSWORD = 'p' CLOSE ALL SYMMETRIC KEYS":             true,
		"IF @x = 0 RETURN CREATE TABLE ##t (a int) BEGIN TRAN DROP TABLE ##t ROLLBACK":                       true,
	} {
		module := func(name, body string) [2]string { return [2]string{name, "CREATE PROC p AS " + words.Replace(body)} }
		j := Judge{Code: newFakeCode(module("paired", "TAKE WORK GIVE"), module("take", "TAKE"), module("give", "GIVE"), module("p", text))}
		for _, request := range []string{words.Replace(text), "EXEC p"} {
			v := j.Batch(u16(request), true, Settings{})
			var st, failed State
			st.Apply(&v, Outcome{})
			if st.Pinned() != pins {
				t.Errorf("%s (as %.10s): pinned by %q", text, request, pinsOf(&st))
			}
			failed.Apply(&v, Outcome{Errors: true})
			if !failed.Pinned() {
				t.Errorf("%s (as %.10s): not pinned after an error", text, request)
			}
		}
	}
}

// A procedure's lock is probed only if it is in the session's database.
func TestLocksOfProceduresAreAskedFor(t *testing.T) {
	const body = "CREATE PROC p AS EXEC sp_getapplock 'job', 'Shared', 'Session' IF @x = 1 EXEC sp_releaseapplock 'job', 'Session'"
	j := Judge{Code: newFakeCode([2]string{"p", body}, [2]string{"sp_p", body}, [2]string{"far", "CREATE PROC far AS EXEC other.dbo.p"})}
	for text, asks := range map[string]bool{
		"EXEC p": true, "EXEC ('EXEC p')": true,
		"EXEC other.dbo.p": false, "EXEC far": false, "EXEC sp_p": false, "EXEC ('USE other EXEC p')": false,
		"EXEC other..sp_executesql N'EXEC p'": false,
	} {
		var st State
		v := j.Batch(u16(text), true, Settings{})
		st.Apply(&v, Outcome{})
		if pinsOf(&st) != "app_lock job" || strings.Contains(st.Question(), "APPLOCK_MODE") != asks {
			t.Errorf("%s: pinned by %q, asks %q", text, pinsOf(&st), st.Question())
		}
	}
}
