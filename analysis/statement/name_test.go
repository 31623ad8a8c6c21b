package statement

import (
	"fmt"
	"reflect"
	"testing"
)

// SqlBulkCopy, for example, calls ..sp_tablecollations_100.
func TestEmptyLeadingPartsOfNamesChangeNothing(t *testing.T) {
	for _, text := range []string{
		"EXEC %ssp_tablecollations_100 N'.[t]'", "EXEC @status = %ssp_tablecollations_100 N't'", "%ssp_setapprole 'r', 'p'",
		"EXEC %sp", "%sp 1", "{call %sp(1)}", "INSERT t EXEC %sp", "EXEC %ssp_executesql N'CREATE TABLE ##t (a int)'",
		"DECLARE @s nvarchar(99) = N'CREATE TABLE ##t (a int)' EXEC %ssp_executesql @s",
		"CREATE TABLE %s#t (a int)", "SELECT 1 a INTO %s#t", "CREATE TABLE #t (a int) DROP TABLE %s#t",
		"SET IDENTITY_INSERT %st ON", "SET IDENTITY_INSERT t ON SET IDENTITY_INSERT %st OFF",
		"INSERT %st VALUES (1)", "UPDATE %st SET a = 1", "DELETE FROM %st", "SELECT a FROM %st WHERE id = @@SPID",
	} {
		for _, j := range []Judge{{}, {Code: Unread{}}, {Code: newFakeCode()}} {
			want := j.Batch(u16(fmt.Sprintf(text, "")), true, Settings{})
			for _, prefix := range []string{".", "..", "...", ". . "} {
				sql := fmt.Sprintf(text, prefix)
				got := j.Batch(u16(sql), true, Settings{})
				if a, b := formatVerdict(&got, ^Effects(0)), formatVerdict(&want, ^Effects(0)); a != b || !reflect.DeepEqual(got.Unread(), want.Unread()) {
					t.Errorf("%s with %T: got %q %v, want %q %v", sql, j.Code, a, got.Unread(), b, want.Unread())
				}
			}
		}
	}
}
