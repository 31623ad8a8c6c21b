package statement

import "testing"

func TestReadsOrLocks(t *testing.T) {
	const lock = "SELECT n FROM t WITH (UPDLOCK, ROWLOCK) "
	for text, want := range map[string]bool{
		"SELECT n FROM t": true, lock: true, lock + lock: true, "SELECT n FROM t HOLDLOCK": true,
		"DECLARE @t TABLE (n int) INSERT @t " + lock: true,
		lock + "UPDATE t SET n = 1":                  false, "UPDATE t SET n = 1 " + lock: false, "UPDATE t WITH (UPDLOCK) SET n = 1": false,
		lock + "SELECT n INTO u FROM t": false, lock + "SELECT NEXT VALUE FOR s": false, lock + "COMMIT": false, lock + "SAVE TRAN s": false,
		lock + "EXEC (@sql)": false, lock + "EXEC sp_getapplock 'a', 'Exclusive'": true, lock + "EXEC ('DELETE t')": false, lock + "'": false,
		"EXEC sp_releaseapplock 'a'": true, "EXEC sp_getapplock 'a', 'Exclusive' DELETE t": false,
	} {
		for _, full := range []bool{false, true} {
			j := Judge{FullFootprint: full, Texts: NewTexts()}
			for attempt := range 3 { // the last one uses the cache
				if v := j.Batch(toUTF16(text), true, Settings{}); v.ReadsOrLocks() != want {
					t.Errorf("%q, full %v, attempt %d: got %v", text, full, attempt, !want)
				}
			}
		}
	}
}
