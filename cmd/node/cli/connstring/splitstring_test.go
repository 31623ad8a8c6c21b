package connstring

import "testing"

func TestStringsThatASpreadsheetHasSplit(t *testing.T) {
	for _, tc := range [][2]string{
		{`"Server=a";"Database=d";"User Id=u";"Password=p"`, "1 a:1433|d|u|p"},
		{`"Database=d","Pooling=no","Server=a",""`, "1 a:1433|d"},
		{`"Server=a,1500",Database=d,User Id=u`, "1 a:1500|d|u"},
		{`"Server=a","1500;Database=d"`, "1 a:1500|d"},
		{"Server=a,1500\tDatabase=d", "1 a:1500|d"},
		{"acme\tServer=a\tDatabase=d", "1 a:1433|d"},
		{`"Server=a;Database=d","Server=b;Database=e"`, "1 a:1433|d"},
		{`"Server=a;Database=d","tier=gold"`, "1 a:1433|d"},
		{"ConnectionString,Note\n" + `"Server=a;Database=d","db=old"`, "1 skipped, 2 a:1433|d"},
		{`"Server=a";"User Id=u";"Password=p";"q"`, "line 1: " + errSplitString.Error()},
		{`Server=a;Database=d;"User Id=u"`, "line 1: " + errQuotedKeyword.Error()},
		{`“Database=d;Server=a”`, "line 1: " + errQuotedKeyword.Error()},
	} {
		expectEntries(t, tc[0], tc[1])
	}
}
