package connstring

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

const (
	webConfig = `<?xml version="1.0" encoding="Windows-1252"?>
<configuration>
  <connectionStrings>
    <!-- <add name="old" connectionString="Server=old;Database=d" /> -->
    <add name="shop"
         connectionString="Server=sql1;Database=café;User Id=u;Password=a&amp;b" />
    <add name="blog" connectionString="Server=my;Database=d" providerName="MySql.Data.MySqlClient" />
    <add name="cache" connectionString="redis:6379" />
    <add name="test" connectionString="Data Source=(LocalDb)\v11.0" />
  </connectionStrings>
  <appSettings><add key="hr" value="Data Source=sql2\HR;Initial Catalog={0}" /></appSettings>
  <property name="url">jdbc:sqlserver://sql3;databaseName=d</property>
</configuration>
`
	appSettings = `{ /* "Old":
  "Server=old;Database=d", */
  "ConnectionStrings": {
    "Shop": "Server=sql1\\A;Database=café;User Id=u;Password=a//b,}", // it's "live
    "Events": "Host=pg;Database=d;Username=u",
    "Local": "Data Source=app.db",
    "Short": "Server=sql2",
  },
  "Urls": ["http://web1:80", "web2", 1e999,],
}
`
	composeFile = `# production
---
services:
  web:
    image: mcr.microsoft.com/mssql/server:2022-latest
    environment:
      - SERVER=web1
      - ConnectionStrings__Shop=${SHOP:-Server=sql1;Database=café;User Id=u;Password=a$$b}
      - ConnectionStrings:Hr=Server=sql2;User Id=u;Password=$PASSWORD # from .env
  job:
    environment:
      A: Server=${HOST};Database=d
      B: >
        Server=sql3;
        Database=d
`
)

func TestReadFile(t *testing.T) {
	for text, want := range map[string]string{
		webConfig:   `5 sql1:1433|café|u|a&b, 7 skipped, 9 skipped, 11 sql2\HR, 12 sql3:1433|d`,
		appSettings: `4 sql1\A|café|u|a//b,}, 5 skipped, 6 skipped, 7 sql2:1433`,
		composeFile: `8 sql1:1433|café|u|a$b, 9 sql2:1433||u, 12 skipped, 13 sql3:1433|d`,

		`<a><sessionState mode="InProc" sqlConnectionString="data source=127.0.0.1" />` + "\n" + `<sessionState mode="SQLServer" sqlConnectionString="data source=sql1" /></a>`: "2 sql1:1433",

		`<add connectionString="sql1" />`:                           "1 sql1:1433",
		`<add key="a" value="Server=sql1;Database=d" />` + "\nsql2": "1 sql1:1433|d, 2 sql2:1433",
		"[::1]:1500\nODBC;DRIVER=SQL Server;SERVER=prod.db;UID=u":   "1 [::1]:1500, 2 prod.db:1433||u",

		"Provider=Microsoft.Jet.OLEDB.4.0;Data Source=shop": "line 1: " + errProduct.Error(),
		"<a>\n<add value='Password=a&hunter2;' /></a>":      "line 2: the file is not valid XML",
		"{\n\"a\": \"Server=sql1;Database=d\"":              "line 2: the file is not valid JSON",
		"a: *hunter2":                                       "line 1: the file is not valid YAML",
	} {
		expectEntries(t, text, want)
	}
}

// expectEntries reads text as saved on Linux and on Windows.
func expectEntries(t *testing.T, text, want string) {
	t.Helper()
	for _, text := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
		entries, err := ReadFile(strings.NewReader(text))
		var found []string
		for _, e := range entries {
			if e.Skipped != "" {
				found = append(found, fmt.Sprint(e.Line, " skipped"))
			} else {
				found = append(found, fmt.Sprint(e.Line, " ", summary(e.Connection)))
			}
		}
		if got := cmp.Or(strings.Join(found, ", "), fmt.Sprint(err)); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func FuzzReadFile(f *testing.F) {
	for _, s := range []string{webConfig, appSettings, composeFile, "/**/", "a: &a [*a]", properties, dotEnv, iniFile, "a,b\n-- --\nx,Server=s;Database=d", "Server,Database\ns,1,d"} {
		f.Add(s)
	}
	f.Fuzz(func(_ *testing.T, s string) { _, _ = ReadFile(strings.NewReader(s)) })
}

func TestIgnoredColumnsAreNoted(t *testing.T) {
	for text, want := range map[string]string{
		"tenant,server\nt1,sql1":                           `The column "tenant" is ignored. To use a column, give it one of the titles Port, Database, User, Password,`,
		"id,tenant,server\n1,t1,sql1":                      `The columns "id", "tenant" are ignored.`,
		"tenant,server,database\nt1,sql1,d":                `The column "tenant" is ignored. To use a column, give it one of the titles Port, User, Password,`,
		"Server;Alias;Database;Usuário;Senha\ns;a;d;u;p":   `The columns "Usuário", "Senha" are ignored.`,
		"Server,Address,Application Name\ns,a,n":           `The columns "Address", "Application Name" are ignored.`,
		"Server,Alias,Database,User,Password,\ns,a,d,u,p,": "",
		"Server,Password,PWD\ns,p,q":                       `The column "Password" is ignored wherever`,
		"Server,,Database\ns,x,d":                          `The column number 2 is ignored.`,
		"tenant,connectionstring\nt1,Server=s":             `The column "tenant" is ignored.`,
	} {
		entries, err := ReadFile(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(entries[1].Notes, " "); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q", text, got)
		}
	}
}

func TestShortRowsAreNoted(t *testing.T) {
	for text, short := range map[string]bool{
		"Server,User,Database\nsql1,app":                     true,
		"Server\tDatabase\tUser\nsql1\tapp\t":                false,
		"Server\tDatabase\tUser\nsql1\tapp":                  true,
		"Server,Database,User\nsql1,app,":                    false,
		"Server,Database,\nsql1,app":                         false,
		"Server,Database\nsql1,1500,app":                     false,
		"ConnectionString,Tenant\nServer=sql1;Database=d,t1": false,
	} {
		entries, err := ReadFile(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		if notes := strings.Join(entries[1].Notes, " "); strings.Contains(notes, "fewer columns") != short {
			t.Errorf("%q has the notes %q", text, notes)
		}
		if got := entries[0].Skipped; got != readAsHeader {
			t.Errorf("the header of %q has the note %q", text, got)
		}
	}
}

func TestShortRowsWithPasswordsAreRefused(t *testing.T) {
	refused := "line 2: " + errShortRow.Error()
	for text, want := range map[string]string{
		"Server,Alias,User,Password,Notes\nsql1,erp1,secret,main": refused,
		"Server,Alias,User,Password\nsql1,u,secret":               refused,
		"Server;Pwd;Port\nsql1;secret":                            refused,
		"Server,Port,Password\nsql1,secret":                       refused,
		"Server,User,Password,Database,\nsql1,secret,app,":        refused,
		"Server\tUser\tPassword\nsql1\tsecret":                    refused,
		"Server\tUser\tPassword\nsql1\t":                          refused,

		"Server,User,Password\nsql1,,":                         "1 skipped, 2 sql1:1433",
		"Server,User,Password,\nsql1,u,":                       refused,
		"Server,Password,User,\nsql1,,u":                       "1 skipped, 2 sql1:1433||u",
		"Server\tUser\tPassword\nsql1\t\t\n":                   "1 skipped, 2 sql1:1433",
		"Server User Password\n------ ---- --------\nsql1   u": "1 skipped, 3 sql1:1433||u",
	} {
		expectEntries(t, text, want)
	}
}
