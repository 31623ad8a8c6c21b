package statement

import "testing"

func TestUsesHostName(t *testing.T) {
	code := newFakeCode(
		[2]string{"stamp", "CREATE PROC stamp AS UPDATE t SET host = HOST_NAME()"},
		[2]string{"on audited", "CREATE TRIGGER g ON audited AFTER UPDATE AS INSERT audit VALUES (HOST_NAME())"},
	)
	code.names = NewNames([]string{"audited"}, nil)
	j := Judge{Code: code}
	for text, want := range map[string]bool{
		"SELECT host_name /* of the client */ ( )":                true,
		"EXEC sp_executesql N'SELECT HOST_NAME()'":                true,
		"DECLARE @q nvarchar(99) = 'PRINT HOST_NAME()' EXEC (@q)": true,
		"EXEC stamp":                                    true,
		"UPDATE audited SET a = 1":                      true,
		"SELECT a FROM audited":                         false,
		"SELECT host_name, 'HOST_NAME()' FROM sessions": false,
		"CREATE PROC p AS SELECT HOST_NAME()":           false,
	} {
		v := j.Batch(u16(text), true, Settings{})
		if got := v.Effects&UsesHostName != 0; got != want || v.Pins() {
			t.Errorf("%s: uses the host name: %v, pins: %v", text, got, v.Pins())
		}
	}
}

func TestLoginValues(t *testing.T) {
	code := newFakeCode([2]string{"stamp", "CREATE PROC stamp AS UPDATE t SET app = APP_NAME(), pid = HOST_ID()"})
	names := NewNames(nil, nil)
	code.names = names.WithBackendUses(map[string]BackendUse{"mine": names.BackendUseOf("CREATE VIEW mine AS SELECT PROGRAM_NAME() p")})
	j := Judge{Code: code, Texts: NewTexts()}
	for text, want := range map[string]LoginValues{
		"SELECT app_name (), HOST_NAME()":         LoginAppName | LoginHostName,
		"EXEC ('SELECT HOST_ID()')":               LoginProcessID,
		"EXEC stamp":                              LoginAppName | LoginProcessID,
		"SELECT p FROM mine":                      LoginAppName,
		"SELECT ORIGINAL_DB_NAME()":               LoginDatabase,
		"SELECT program_name, app_name FROM apps": 0,
	} {
		for round := range 3 { // later verdicts come from the cache
			v := j.Batch(u16(text), true, Settings{})
			if v.LoginValues() != want || (v.Effects&UsesHostName != 0) != (want&^LoginDatabase != 0) {
				t.Errorf("%s, round %d: values %b, effects %b; want values %b", text, round, v.LoginValues(), v.Effects, want)
			}
		}
	}
	for _, call := range LoginValueCalls {
		if v := j.Batch(u16("SELECT "+call+")"), true, Settings{}); v.LoginValues() == 0 || v.LoginValues() != LoginValueOf(call) {
			t.Errorf("%s: the analysis finds %b, LoginValueOf returns %b", call, v.LoginValues(), LoginValueOf(call))
		}
	}
}
