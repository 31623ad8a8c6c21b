package connstring

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// summary formats the server, database, login, TLS mode, certificate name and failover partner.
func summary(c Connection) string {
	fields := []string{c.Server.String(), c.Database, c.User, c.Password, string(c.TLS), c.CertificateName, ""}
	if c.FailoverPartner != (Server{}) {
		fields[6] = c.FailoverPartner.String()
	}
	return strings.TrimRight(strings.Join(fields, "|"), "|")
}

func TestParse(t *testing.T) {
	const model = "metadata=res://*/M.csdl|res://*/M.ssdl;provider=System.Data.SqlClient;provider connection string="
	for _, tc := range [][2]string{
		{"sql1", "sql1:1433"},
		{"sql1,1435", "sql1:1435"},
		{"::1", "[::1]:1433"},
		{`Server=tcp:sql1.example.internal,1433;Initial Catalog=app1;User ID=app;Password="a;b""c";Encrypt=True;TrustServerCertificate=True;`, `sql1.example.internal:1433|app1|app|a;b"c|required`},
		{`Data Source=(local); Database = 'my app' ;uid=u;pwd=p=q;Encrypt=Strict`, "localhost:1433|my app|u|p=q|strict"},
		{"\ufeffInitial\u00a0Catalog=d;Server=sql1\u200b", "sql1:1433|d"},
		{`Driver={ODBC Driver 18 for SQL Server};Server=sql1,1500;Uid=u;Pwd={a}}b;c};Failover_Partner=sql2`, "sql1:1500||u|a}b;c|||sql2:1433"},
		{`Server=sql1\A;Failover Partner=sql2\B;Host Name In Certificate=*.example.internal`, `sql1\A||||verify-full|sql1.example.internal|sql2\B`},
		{`Server=sql1\INST,1507`, "sql1:1507"},
		{`Server=sql1\\INST`, `sql1\INST`},
		{`Server=sql1;User Id=CORP\ann;Password=p`, "sql1:1433"},
		{`Server=sql1;Authentication=Active Directory Password;User Id=ann;Password=p`, "sql1:1433"},
		{`Provider=MSOLEDBSQL;Data Source=sql1;Use Encryption for Data=True`, "sql1:1433||||verify-full"},

		{`odbc:server=sql1;port=1501;database=d`, "sql1:1501|d"},
		{`sqlsrv:Server=sql1,1501;Database=d;Encrypt=1`, "sql1:1501|d|||verify-full"},
		{`sqlsrv:database=d;server=sql1`, "sql1:1433|d"},
		{`dblib:host=sql1:1501;dbname=d;charset=UTF-8`, "sql1:1501|d"},

		{`jdbc:sqlserver://sql1:1502;databaseName=d;user=u;password={p;q};encrypt=true`, "sql1:1502|d|u|p;q|verify-full"},
		{`jdbc:sqlserver://;serverName=sql1;portNumber=1503;failoverPartner=sql2:1504`, "sql1:1503||||||sql2:1504"},
		{`jdbc:sqlserver://s.privatelink.database.windows.net:1433;encrypt=true;hostNameInCertificate=*.database.windows.net`, "s.privatelink.database.windows.net:1433||||verify-full|s.database.windows.net"},
		{`jdbc:sqlserver://[::1]:1504;databaseName=d`, "[::1]:1504|d"},
		{`jdbc:sqlserver://sql1;instanceName=INST;trustStorePassword=x`, `sql1\INST`},
		{`jdbc:jtds:sqlserver://sql1:1502/d;user=u;password=a/b;ssl=authenticate`, "sql1:1502|d|u|a/b|verify-full"},
		{`jdbc:jtds:sqlserver://sql1/d;instance=INST`, `sql1\INST|d`},

		{`sqlserver://u:p%3Bq@sql1:1505?database=d&encrypt=true&TrustServerCertificate=no`, "sql1:1505|d|u|p;q|verify-full"},
		{`sqlserver://sql1/INST?port=1506`, "sql1:1506"},
		{`sqlserver://sql1/INST?user+id=u@corp&password=p`, `sql1\INST||u@corp|p`},
		{`sqlserver://sql1:1505;database=d;user=u;password=p@q`, "sql1:1505|d|u|p@q"},
		{`mssql://u:p@sql1/d`, "sql1:1433|d|u|p"},
		{`mssql+pymssql://u:p+@#/q@sql1:1505/d`, "sql1:1505|d|u|p+@#/q"},
		{`mssql+pyodbc://u:p%40q@sql1\INST/d?driver=ODBC+Driver+18+for+SQL+Server`, `sql1\INST|d|u|p@q`},
		{`mssql+pyodbc:///?odbc_connect=DRIVER%3D%7Bx%7D%3BSERVER%3Dsql1%2C1505%3BDATABASE%3Dd%3BUID%3Du%3BPWD%3D%7Bp%3B%2B%7D`, "sql1:1505|d|u|p;+"},
		{`mssql+pyodbc:///?odbc_connect=Server=sql1;Uid=u;Pwd=p@q`, "sql1:1433||u|p@q"},

		{model + `"data source=sql1;initial catalog=d;App=EntityFramework"`, "sql1:1433|d"},
		{model + `&quot;data source=sql1;initial catalog=d;user id=u;password=a&amp;b&quot;`, "sql1:1433|d|u|a&b"},
		{`<add name="M" connectionString="` + model + `&quot;data source=sql1;initial catalog=d&quot;" providerName="System.Data.EntityClient" />`, "sql1:1433|d"},
		{`  "Default": "Database=d;Server=sql1\\INST;User Id=u;Password=\"a;b\"",`, `sql1\INST|d|u|a;b`},
		{`"Database=d;Server=sql1"`, "sql1:1433|d"},
		{`ConnectionStrings__Default=Database=d;Server=sql1`, "sql1:1433|d"},
		{`export DATABASE_URL='mssql+pymssql://sql1/d'`, "sql1:1433|d"},
		{`spring.datasource.url=jdbc:sqlserver://sql1;databaseName=d`, "sql1:1433|d"},
	} {
		if c, err := Parse(tc[0]); err != nil || summary(c) != tc[1] {
			t.Errorf("%s\n  is %s, %v\nwant %s", tc[0], summary(c), err, tc[1])
		}
	}
}

func TestErrorsShowNoPassword(t *testing.T) {
	for text, want := range map[string]error{
		"": errNoServer, "Database=d": errNoServer, `(localdb)\MSSQLLocalDB`: errNotTCP, "Server=np:sql1;Password=hunter2": errNotTCP,
		"sql1,x": errPort, "sql1,70000": errPort, "host=sql1 password=hunter2": errNoHost, "sql1 prod": errNoHost,
		`Server=s\I Password=hunter2`: errInstance, `Server=s;Password="hunter2`: errUnclosed, "Server=s;Password=hunter;2": errNoEquals,
		"Server=s;Password=“hunter2”": errCurly, "Server=s;Encrypt=hunter2": errEncrypt,
		"Server=s;Password=hunter2  # old": errComment, "mssql://s/d # old": errComment,
		"postgres://u:hunter2@h/d": errProduct, "jdbc:jtds:sybase://h/d": errProduct, "mysql:dbname=d;host=h": errProduct,
		"sqlserver://u:hunter2%@h": errURL, "DSN=prod;PWD=hunter2": errDSN, "mssql+pyodbc://u:hunter2@prod": errDSN,
		`<add connectionString="Password=hunter2`: errXML, `"Default": "Password=hunter2`: errJSON,
		"Server=s;Failover Partner=a hunter2": nil, "Server=s;Failover Patner=hunter2": nil,
	} {
		c, err := Parse(text)
		if err == nil || want != nil && !errors.Is(err, want) || strings.Contains(fmt.Sprint(err), "hunter") {
			t.Errorf("%q is %s, %v", text, summary(c), err)
		}
	}
}

func TestIgnoredKeywordsAreReported(t *testing.T) {
	for keyword, want := range map[string]string{
		"Integrated Security=SSPI": "Windows", "Trusted_Connection=yes": "Windows", "Authentication=ActiveDirectoryMsi": "Entra ID",
		"ApplicationIntent=ReadOnly": "read_only", "MultiSubnetFailover=True": "MultiSubnetFailover", "Max Pool Size=200": "max_connections",
		"trustStore=/x.jks": "ca_file", "Encrypt=disable": "mode: off", "Network Library=dbnmpntw": "TCP", "Encrypt=yes": "tls.cert_file",
		"TrustServerCertificate=True": "can read passwords",

		"Integrated Security=False;MultiSubnetFailover=False;ApplicationIntent=ReadWrite;Connect Timeout=30;Authentication=SqlPassword": "",
	} {
		c, err := Parse("Server=sql1;" + keyword)
		found := slices.ContainsFunc(c.Notes, func(n string) bool { return strings.Contains(n, want) })
		if err != nil || found != (want != "") || len(c.Notes) > 1 {
			t.Errorf("%s: %q, %v", keyword, c.Notes, err)
		}
	}
}
