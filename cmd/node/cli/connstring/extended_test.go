package connstring

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestExtendedProperties(t *testing.T) {
	const (
		ado  = "Provider=MSDASQL.1;Persist Security Info=False;Extended Properties="
		odbc = "DRIVER={SQL Server};SERVER=sql1,1500;DATABASE=d;UID=u;PWD={p;q}"
		want = "sql1:1500|d|u|p;q"
	)
	for text, want := range map[string]string{
		ado + `"` + odbc + `"`:                    want,
		ado + `'` + odbc + `';`:                   want,
		ado + odbc:                                want,
		ado + `""` + odbc + `""`:                  want,
		`"` + ado + `""` + odbc + `"""`:           want,
		ado + `&quot;` + odbc + `&quot;`:          want,
		`Extended Properties="ODBC;` + odbc + `"`: want,
		`<add connectionString="` + ado + `&quot;` + odbc + `&quot;" />`:         want,
		ado + `"` + odbc + `";Data Source=erp;Password="";User ID=`:              want,
		ado + `"Server=sql1;UID=u;PWD=a""b #c";Initial Catalog=d`:                `sql1:1433|d|u|a"b #c`,
		`Provider=MSDASQL;Driver={SQL Server};Server=sql1;Data Source=erp`:       "sql1:1433",
		`Provider=SQLOLEDB.1;Data Source=sql1;Extended Properties="";User ID=u`:  "sql1:1433||u",
		`Provider=SQLOLEDB.1;Data Source=sql1;Extended Properties="Server=sql2"`: "sql1:1433",
		`Data Source=sql1;Extended Properties=C:\data\app.mdf`:                   "sql1:1433",
	} {
		if c, err := Parse(text); err != nil || summary(c) != want {
			t.Errorf("%s\n  is %s, %v\nwant %s", text, summary(c), err, want)
		}
	}
	for text, want := range map[string]error{
		ado + `"DSN=erp;UID=u;PWD=hunter2"`:                                                        errDSN,
		ado + `"FILEDSN=erp.dsn;PWD=hunter2"`:                                                      errDSN,
		`Provider=MSDASQL.1;Password=hunter2;Data Source=erp`:                                      errDSN,
		ado + `"Driver={MySQL ODBC 5.1 Driver};Server=s;PWD=hunter2"`:                              errProduct,
		ado + `"Server=s;PWD=hunter2`:                                                              errUnclosed,
		ado + `"Server=s;PWD={hunter2"`:                                                            errUnclosed,
		ado + `"Server=s;PWD=a;hunter2"`:                                                           errNoEquals,
		ado + `"Server=s PWD=hunter2"`:                                                             errNoHost,
		`Provider=Microsoft.ACE.OLEDB.12.0;Data Source=a;Extended Properties="Excel 12.0;HDR=Yes"`: errProduct,
	} {
		if c, err := Parse(text); !errors.Is(err, want) || strings.Contains(fmt.Sprint(err, c.Notes), "hunter") {
			t.Errorf("%s is %s, %v", text, summary(c), err)
		}
	}
}
