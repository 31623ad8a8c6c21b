package testdriver

import (
	"strings"
	"testing"
	"unsafe"

	"sluice.internal/sluice.git/sandbox"
)

func TestConnectionsDoNotShareBuffers(t *testing.T) {
	server, err := sandbox.Start(sandbox.Options{Logins: map[string]sandbox.Login{"sa": {Password: "p"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	db, err := Open("sqlserver://sa:p@" + server.Addr().String() + "?encrypt=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	db.SetMaxIdleConns(0)

	const connections = 50
	buffers := map[unsafe.Pointer]bool{} // keeps them allocated, so that no address is reused
	for range connections {
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		err = conn.Raw(func(c any) error {
			buffers[bufferOf(c).FieldByName("rbuf").UnsafePointer()] = true
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		// The driver returns the error while it still parses the result set.
		err = conn.QueryRowContext(t.Context(), "RAISERROR('first', 16, 1); SELECT 1").Scan(new(int))
		if err == nil || !strings.Contains(err.Error(), "first") {
			t.Fatalf("got %v, want the raised error", err)
		}
		if err := conn.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if len(buffers) != connections {
		t.Errorf("%d connections used %d buffers", connections, len(buffers))
	}
}
