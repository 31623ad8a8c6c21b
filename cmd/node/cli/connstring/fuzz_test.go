package connstring

import "testing"

// For any text, Parse returns a connection or an error, and never panics.
func FuzzParse(f *testing.F) {
	for _, s := range []string{
		"", "Server=tcp:db,1433;Database=app1;User Id=sa;Password='a;b';Encrypt=no", "sqlserver://sa:p%3Bw@db:1433?database=app1&encrypt=strict",
		"jdbc:sqlserver://db:1433;databaseName=app1;password={a;}}b}", "DRIVER={x};SERVER=db", "Server=db\\inst;;=;", "sqlserver://[::1", "Password=\"",
		`"`, "'", "<add", "mssql+pyodbc:///?odbc_connect=odbc_connect%3D", `A="jdbc:jtds:sqlserver://h/d"`,
	} {
		f.Add(s)
	}
	f.Fuzz(func(_ *testing.T, s string) { _, _ = Parse(s) })
}
