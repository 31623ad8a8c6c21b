package console_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// The console responds to a canceled request as a server does.
func TestConsoleRequestTakenBack(t *testing.T) {
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
	c, err := tdstest.Dial(n.TDS().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	login := tds.Login7{UserName: configs.RoleStats, Password: nodetest.Password, Database: "sluice"}
	if err := c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}); err != nil {
		t.Fatal(err)
	}
	begun := tds.Header{Type: tds.PacketSQLBatch, Length: tds.HeaderSize + 4, PacketID: 1}.Append(nil)
	for _, tt := range []struct {
		b    []byte
		want tds.DoneStatus
	}{
		{tds.AppendAttention(append(begun, 22, 0, 0, 0)), tds.DoneAttention},
		{tds.AppendMessage(nil, tds.PacketSQLBatch, tds.StatusIgnore, 0, 4096, nil), tds.DoneError},
		{tds.AppendAttention(nil), tds.DoneAttention},
	} {
		if _, err := c.Conn().Write(tt.b); err != nil {
			t.Fatal(err)
		}
		r, err := c.Read()
		if d, _ := r.Done(); err != nil || d.Status != tt.want {
			t.Errorf("got %v, %v, want %v", d.Status, err, tt.want)
		}
		if r, err := c.Query("SHOW VERSION"); err != nil || r.Err() != nil || r.Rows == 0 {
			t.Errorf("after it: %d rows, %v, %v", r.Rows, r.Err(), err)
		}
	}
}
