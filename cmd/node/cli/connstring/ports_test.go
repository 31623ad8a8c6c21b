package connstring

import (
	"errors"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestPortTitles(t *testing.T) {
	for _, title := range []string{"Port", "TCP Port", "tcp_port", "TCP/IP Port", "Port (TCP)", "Port No.", "SqlPort", "DB_PORT", "Porta", "Puerto", "Número da porta"} {
		entries, err := ReadFile(strings.NewReader("Server;" + title + "\nsql1;1433\nsql1;14330\n"))
		if err != nil || entries[1].Server.Port != 1433 || entries[2].Server.Port != 14330 || len(entries[2].Notes) > 0 {
			t.Errorf("%s: %+v, %v", title, entries, err)
		}
	}
	entries, err := ReadFile(strings.NewReader("Server;Port;Listener Port\nsql1;1500.0;1600\n"))
	if err != nil || entries[1].Server.Port != 1500 {
		t.Errorf("the title Port does not take precedence: %+v, %v", entries, err)
	}
}

func TestRowsThatMayNameTwoInstancesAreNotMerged(t *testing.T) {
	for _, tt := range []struct {
		title, first, second string
		refused              bool
	}{
		{"Anschluss", "1433", "14330", true},
		{"Anschluss", "", "50001/tcp", true},
		{"", "50001", "50002", true},
		{"Dynamic Ports", "default", "dynamic", true},
		{"Instância", "ERP", "TESTE", true},
		{"SqlInstance", "sql1", `sql1\test`, true},
		{"Service", "MSSQLSERVER", "MSSQL$TEST", true},
		{"Target", "sql1", `SQL1\test`, true},
		{"Address", "10.0.0.1:1433", "10.0.0.1:14330", true},
		{"Anschluss", "1433", "", false},
		{"Instância", "ERP", "erp", false},
		{"TenantId", "10001", "10002", false},
		{"Kunde", "7", "1500", false},
		{"Report", "daily", "weekly", false},
		{"Owner", `CORP\ann`, `CORP\bob`, false},
		{"Customer", "Acme", "Globex", false},
	} {
		_, err := ReadFile(strings.NewReader("Server;" + tt.title + ";Alias\nsql1;" + tt.first + ";a\nsql2;;b\nSQL1;" + tt.second + ";c\n"))
		if tt.refused != (err != nil) || err != nil && !strings.Contains(err.Error(), "line 4: the row has the same server as line 2, but column 2") {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
	_, err := ReadFile(strings.NewReader("Server;Port\nsql1,1433;1433\nsql1,1433;14330\n"))
	if err == nil {
		t.Error("the port in the server's cell hides another one")
	}
}

func TestTableWithoutAServerTitle(t *testing.T) {
	for _, text := range []string{
		"InstanceName,Port\nsql1,1433\n",
		"#TYPE Dataplat.Dbatools.Instance\n\"ComputerName\",\"InstanceName\",\"SqlInstance\",\"Note\"\n\"sql1\",\"MSSQLSERVER\",\"sql1\",\"a=b\"\n",
	} {
		_, err := ReadFile(strings.NewReader(text))
		if !errors.Is(err, errNoServerTitle) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestPasswordInACodePageIsRefused(t *testing.T) {
	_, err := ReadFile(strings.NewReader("Server;User;Password\nsql1;sluice;Przyk\xb3ad-1\n"))
	if !errors.Is(err, configs.ErrEncoding) || !strings.HasPrefix(err.Error(), "line 2 ") {
		t.Errorf("got %v", err)
	}
}
