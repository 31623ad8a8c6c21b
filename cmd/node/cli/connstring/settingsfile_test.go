package connstring

import "testing"

const (
	properties = `! written by Properties.store
server.port=9000
spring.datasource.url=jdbc\:sqlserver\://sql1\\HR;\
    databaseName\=caf\u00e9
spring.datasource.username = app
spring.datasource.password: a\\b #c
#old.url=jdbc:sqlserver://old;databaseName=d
audit.jdbc-url=jdbc:sqlserver://sql2:1500;databaseName=d
audit.username=u
audit.password=${AUDIT_PASSWORD}
events.url=jdbc:postgresql://pg/d
`
	dotEnv = `NODE_ENV=production
HOST=0.0.0.0
export DATABASE_URL="sqlserver://sql1:1500;database=shop;user=u;password=a#b" # live
ConnectionStrings__Hr=Server=sql2\HR;Database=hr;User Id=u;Password=$HR_PASSWORD # live
JOBS='Server=sql3;User Id=u;Password=$ECRET'
REDIS_URL=redis://cache:6379
DB_CONNECTION=sqlsrv
DB_HOST=sql4
DB_PORT=1501
DB_NAME=app
DB_USERNAME=u
DB_PASSWORD="a;\"b"
BLOG_HOST=my
BLOG_DATABASE=blog
MAIL_HOST=smtp
TYPO=Sever=sql5;Database=d
`
	iniFile = `[alembic]
; sqlalchemy.url = mssql+pymssql://u:p@old/d
script_location = %(here)s/migrations
sqlalchemy.url = mssql+pymssql://u:a%%40b@sql1/shop

[reports]
Driver = ODBC Driver 18 for SQL Server
Server = tcp:sql2,1500
Database = reports
`
)

func TestReadSettingsFiles(t *testing.T) {
	for text, want := range map[string]string{
		properties: `3 sql1\HR|café|app|a\b #c, 8 sql2:1500|d|u`,
		dotEnv:     `3 sql1:1500|shop|u|a#b, 4 sql2\HR|hr|u, 5 sql3:1433||u|$ECRET, 8 sql4:1501|app|u|a;"b, 13 skipped, 16 skipped`,
		iniFile:    `4 sql1:1433|shop|u|a@b, 8 sql2:1500|reports`,

		"[db]\nurl = mssql://u:%(PW)s@sql1/d":                                                   "2 sql1:1433|d|u",
		"[oledb]\n; an initstring\nProvider=SQLOLEDB.1;Initial Catalog=d;Data Source=sql1":      "3 sql1:1433|d",
		"[[inputs.sqlserver]]\nservers = [\n  \"Server=sql1;Port=1500;\", # \"Server=old;\"\n]": "3 sql1:1500",
		"A=postgres://pg/d\nB=mssql://sql1/d":                                                   "2 sql1:1433|d",
		"DEBUG=1\nsql1\nServer=sql2;Database=d":                                                 "2 skipped, 3 sql2:1433|d",

		// These are lists, in which a mistake is an error.
		"[sql1]\n[sql2]":                  "1 sql1:1433, 2 sql2:1433",
		"SERVER=sql1\nHOST=sql2":          "1 sql1:1433, 2 sql2:1433",
		"sql1\nSever=sql2;Database=d":     "line 2: " + errNoServer.Error(),
		"sql1\nServer=sql2 Database=d":    "line 2: " + errNoHost.Error(),
		"sql1\nServer=sql2;Password='a=b": "line 2: " + errUnclosed.Error(),
	} {
		expectEntries(t, text, want)
	}
}

func TestReadTables(t *testing.T) {
	const s, one = "Server=sql1,1500;Database=d", "sql1:1500|d"
	for text, want := range map[string]string{
		"Tenant,ConnectionString\nShop," + s + "\nOld,NULL\n,\nA, Inc.," + s: "1 skipped, 2 " + one + ", 3 skipped, 5 " + one,
		"ConnectionString,Tenant\n" + s + ",Shop":                            "1 skipped, 2 " + one,
		"Id;Verbindung;Ort\n1;" + s + ";Bonn":                                "1 skipped, 2 " + one,
		"sep=;\nTenants\nName;Value\nShop;\"" + s + `;Uid=u;Pwd=""a;b"""`:    "2 skipped, 3 skipped, 4 " + one + "|u|a;b",
		"Shop,Database=d;Server=sql1,1500;":                                  "1 " + one,
		"Shop\t" + s + "\teu":                                                "1 " + one,
		s + "\tShop":                                                         "1 " + one,
		`"` + s + `","Shop"`:                                                 "1 " + one,
		"Shop|mssql://sql1:1500/d":                                           "1 " + one,
		"id  cs\n--- ---\n  1 Data Source=sql1\n\n(1 rows affected)":         "1 skipped, 3 sql1:1433",

		"Tenant,ConnectionString":                 "1 skipped",
		"Tenant,ConnectionString\nA\tB," + s:      "1 skipped, 2 " + one,
		"Note,Server\n\"see,\nsql2\",sql1\n,sql3": "1 skipped, 2 sql1:1433, 4 sql3:1433",

		"Database,Server\nd,sql1,1500\ne,NULL":           "1 skipped, 2 " + one + ", 3 skipped",
		"Address;DB Server;DbName\nMain St;sql1,1500;d":  "1 skipped, 2 " + one,
		"Tenant\tServerName\tPort\nShop\tsql1\t1500":     "1 skipped, 2 sql1:1500",
		"Server,Database\nsql1,d,e":                      "line 2: " + errColumns.Error(),
		"Tenant,ConnectionString,Region\nShop," + s:      "line 2: " + errColumns.Error(),
		"Shop," + s + ",eu":                              "line 1: " + errNoColumns.Error(),
		"Tenant,ConnectionString\nShop," + s + ";Pwd='a": "line 2: " + errUnclosed.Error(),

		"t1\t127.0.0.1,1500\nt2\tsql2": "line 1: " + errNoServerTitle.Error(),
		"t1,127.0.0.1:1500\nt2,sql2":   "line 1: " + errNoServerTitle.Error(),

		// These are lists.
		"server,1500\n" + s: "1 server:1500, 2 " + one,
		"sql2,15oo\n" + s:   "line 1: " + errPort.Error(),
	} {
		expectEntries(t, text, want)
	}
}
